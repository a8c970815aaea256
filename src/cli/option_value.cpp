#include "cli/option_value.h"

#include <fmt/format.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "base/duration.h"
#include "base/files.h"
#include "base/text.h"
#include "cli/options.h"
#include "os/signals.h"

namespace redlock::cli {

void fail(std::string message, int code) {
  throw UsageError{code, std::move(message)};
}

void OptionValue::reject(std::string_view reason) const {
  fail(fmt::format("{}: {}", source, reason),
       provenance == Provenance::file ? config::kExitConfig : config::kExitUsage);
}

std::string OptionValue::invalid(std::string_view kind) const {
  if (provenance == Provenance::file) return fmt::format("invalid {}", kind);
  return fmt::format("invalid {} '{}'", kind, text);
}

void OptionValue::reject_unless_path() const {
  struct stat file{};
  if (text.empty() || begins_with_directory(text) || ::lstat(text.c_str(), &file) == 0) return;

  // A name that is too long does not exist either.
  const int error = errno == ENAMETOOLONG ? ENOENT : errno;
  std::string_view advice = expansion_hint(text);
  if (advice.empty()) advice = "; if it is one, write it to a file, and otherwise correct the path";
  fail(fmt::format("{}: {}; the value is not shown, because it may be a secret{}", source,
                   std::strerror(error), advice),
       config::kExitConfig);
}

void OptionValue::reject_unless_plain_path() const {
  constexpr std::size_t kMaxBytes = 40;
  constexpr std::string_view kPlain =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-./_~$";
  if (text.size() > kMaxBytes || text.find_first_not_of(kPlain) != std::string::npos)
    reject_unless_path();
}

bool OptionValue::boolean() const {
  if (text == "0" || text == "false" || text == "no" || text == "off") return false;
  if (text == "1" || text == "true" || text == "yes" || text == "on") return true;
  reject(invalid("value") + "; expected 1 or 0");
}

Duration OptionValue::duration(std::string_view hint) const {
  if (const auto parsed = parse_duration(text)) return *parsed;

  // Report an overflow if the text becomes valid when all its digits are replaced by zeros.
  std::string zeroed = text;
  std::ranges::replace_if(zeroed, is_digit, '0');
  if (parse_duration(zeroed)) reject(fmt::format("{} is too long", text));
  reject(fmt::format("{} (examples: 10, 0.5, 500ms, 30s, 1h30m, 1d){}", invalid("duration"), hint));
}

int OptionValue::integer(int min, int max) const {
  const auto parsed = parse_integer<int>(text);
  if (parsed && *parsed >= min && *parsed <= max) return *parsed;
  reject(fmt::format("{}; expected a number from {} to {}", invalid("value"), min, max));
}

int OptionValue::signal() const {
  if (const auto parsed = os::parse_signal(text)) return *parsed;
  reject(invalid("signal") + " (examples: TERM, SIGINT, 15)");
}

}  // namespace redlock::cli
