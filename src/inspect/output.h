// How the actions write their results: text, tables and JSON arrays on stdout, and the progress and
// the failed servers on stderr.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/log.h"
#include "base/time.h"
#include "config/config.h"
#include "inspect/problem.h"

namespace redlock::inspect {

/// Writes `text` to stdout; errors are detected when stdout is flushed.
void print(const std::string& text);

/// Logs the `problems` of a result that has been printed. Returns 0 if it is complete in spite of
/// them, otherwise the exit_status().
int report_result(const config::Config& config, const Problems& problems, bool is_complete,
                  Log& log);

/// A table that omits the columns in which all cells are empty.
class SparseTable {
 public:
  explicit SparseTable(std::vector<std::string> headings) : rows_{std::move(headings)} {}

  /// Cells must be printable. Empty and missing ones are shown as "-".
  void add(std::vector<std::string> cells);
  /// Empty if no row was added. The table must not be used afterwards.
  std::string take_text();

 private:
  std::vector<std::vector<std::string>> rows_;
};

/// Prints a JSON array to stdout, element by element.
class JsonArrayPrinter {
 public:
  void add(const std::string& element);
  /// Closes the array and the line.
  void finish() const { print(is_empty_ ? "[]\n" : "]\n"); }

 private:
  bool is_empty_ = true;
};

/// The status line of a listing that takes more than a second. It is written only in the foreground
/// of a terminal, and not with -q. The destructor clears it.
class Progress {
 public:
  explicit Progress(Log& log);
  Progress(const Progress&) = delete;
  Progress& operator=(const Progress&) = delete;
  ~Progress() { log_.show_status({}); }

  void add_scanned(std::size_t keys);
  void set_read(std::size_t names, std::size_t total);

 private:
  void show(std::string_view text);

  Log& log_;
  TimePoint next_update_;
  std::size_t scanned_ = 0;
};

}  // namespace redlock::inspect
