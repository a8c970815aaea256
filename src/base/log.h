// Logging to stderr that never delays a lease renewal. If stderr is full, as when COMMAND writes
// faster than its reader reads, errors are kept for later. Other lines are dropped and counted.
// Every line is passed through mask_secrets().
#pragma once

#include <deque>
#include <optional>
#include <string>
#include <string_view>

namespace redlock {

enum class LogLevel {
  error,    ///< lease loss or failure; always shown
  warning,  ///< suppressed by -q
  info,     ///< -v: state changes
  debug,    ///< -vv: every request
};

class Log {
 public:
  /// Lines start with `prefix` ("PROGRAM" or "PROGRAM: LOCK") and a colon. If stderr is the journal
  /// (see JOURNAL_STREAM in systemd.exec(5)), a syslog priority replaces the program name.
  Log(std::string_view prefix, LogLevel max_level);
  /// Writes the errors that were kept, and waits up to 10 s for stderr to accept them. The lock
  /// must therefore be released first.
  ~Log();
  Log(const Log&) = delete;
  Log& operator=(const Log&) = delete;

  /// Switches to JSON lines with the time, the level and the lock `name`, and `occurrence` unless
  /// it is empty. Disables show_status().
  void enable_json(const std::string& name, const std::string& occurrence = {});

  bool is_enabled(LogLevel level) const { return level <= max_level_; }
  /// Writes one line, truncated to 4096 bytes so that the write is atomic even on a pipe shared
  /// with COMMAND. Preserves errno.
  void write(LogLevel level, std::string_view text);

  /// Shows `text` as a status line that is updated in place on a terminal. The next log line or an
  /// empty `text` clears it.
  void show_status(std::string_view text);

  void error(std::string_view text) { write(LogLevel::error, text); }
  void warning(std::string_view text) { write(LogLevel::warning, text); }
  void info(std::string_view text) { write(LogLevel::info, text); }
  void debug(std::string_view text) { write(LogLevel::debug, text); }

 private:
  /// Returns the line to write for `text`: with its prefix or as JSON, and with a newline.
  std::string format_line(LogLevel level, std::string_view text) const;
  /// Writes the kept errors and then the number of dropped lines. Returns whether nothing is left.
  bool write_backlog();
  std::string format_json(LogLevel level, std::string_view text) const;

  /// The start of each line, including the trailing colon.
  std::string prefix_;
  LogLevel max_level_;
  bool to_journal_ = false;
  /// The lock name; set only in JSON mode.
  std::optional<std::string> name_;
  std::string occurrence_;
  /// The formatted error lines that stderr has not accepted yet, the oldest first.
  std::deque<std::string> kept_errors_;
  int dropped_ = 0;
  bool status_shown_ = false;
};

}  // namespace redlock
