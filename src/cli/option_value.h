// The text given for an option, its provenance, and its conversion to a typed value.
#pragma once

#include <cstddef>
#include <initializer_list>
#include <string>
#include <string_view>
#include <utility>

#include "base/time.h"
#include "config/exit_code.h"

namespace redlock::cli {

/// Throws a UsageError, which parse_options() catches and returns.
[[noreturn]] void fail(std::string message, int code = config::kExitUsage);

/// Where the value of an option comes from, in order of increasing precedence.
enum class Provenance { none, file, environment, command_line };

/// The text given for an option. Its conversions, such as duration(), call reject() on bad text.
struct OptionValue {
  std::string text;  ///< "1" for a flag on the command line
  Provenance provenance = Provenance::none;
  std::string source;     ///< for messages: `--ttl`, `REDLOCK_RUN_TTL` or `FILE:3: ttl`
  std::size_t count = 1;  ///< occurrences on the command line, up to and including this one

  /// Whether the value is a preset: from the environment or the file, which other runs share.
  bool is_preset() const { return provenance != Provenance::command_line; }
  /// Fails with `source` and `reason`. The exit status is 78 for the file, otherwise 64.
  [[noreturn]] void reject(std::string_view reason) const;
  /// The start of a reason: "invalid KIND 'TEXT'". Text from the file is omitted, because
  /// a mistyped line can have a password anywhere; `source` locates it.
  std::string invalid(std::string_view kind) const;
  /// For an option that names a file, in whose place users can pass a secret: fails with status 78,
  /// without showing the text, unless that is empty, exists, or begins with a directory that
  /// exists.
  void reject_unless_path() const;
  /// The same for a configuration or a certificate. Those are never one short word, so such a text
  /// is accepted too, and the error for the missing file shows it.
  void reject_unless_plain_path() const;

  bool boolean() const;
  /// `hint` is appended to a syntax error.
  Duration duration(std::string_view hint = {}) const;
  int integer(int min, int max) const;
  int signal() const;

  template <class T>
  T choice(std::initializer_list<std::pair<std::string_view, T>> choices) const {
    std::string names;
    for (const auto& [name, value] : choices) {
      if (text == name) return value;
      names.append(names.empty() ? "" : ", ").append(name);
    }
    reject(invalid("value") + "; expected one of: " + names);
  }
};

}  // namespace redlock::cli
