// Writes the results of an action to stdout, and its failed servers to stderr.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "base/json.h"
#include "base/log.h"
#include "config/config.h"
#include "job/problem.h"

namespace redlock::inspect {

inline constexpr const char* kIncompleteResult = "the result is incomplete";

/// Writes `text` to stdout; errors are detected when stdout is flushed.
void print(const std::string& text);
/// Prints the line `NAME: TEXT`, unless `text` is empty. Sanitizes only `name`.
void print_line(const std::string& name, const std::string& text);
void print_json(const JsonObject& object);
/// `text` as a JSON string, or null if it is empty.
std::string text_or_null(const std::string& text);

/// Logs the `problems` of a result that has been printed. Returns 0 if it is complete in spite of
/// them, otherwise the exit_status().
int report_result(const config::Config& config, const job::Problems& problems, bool is_complete,
                  Log& log);

/// A table that omits the columns in which all cells are empty.
class SparseTable {
 public:
  explicit SparseTable(std::vector<std::string> headings) : rows_{std::move(headings)} {}

  /// Cells must be printable. Empty and missing ones are shown as "-".
  void add(std::vector<std::string> cells);
  /// Formats the table; empty if no row was added. The table must not be used afterwards.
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

}  // namespace redlock::inspect
