// What was given for each option, on the command line, in the environment or in a file.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "base/time.h"
#include "cli/command_line.h"
#include "cli/config_file.h"
#include "cli/options.h"

namespace redlock::cli {

/// What is wrong with those names in `environment` (ends with nullptr) that look like variables of
/// ours and are none.
std::vector<std::string> unknown_variables(char* const* environment);

/// Where something was given. The later ones go before the earlier ones.
enum class Origin { nowhere, file, environment, flag };

struct Given {
  std::string value;
  Origin origin = Origin::nowhere;
  std::string source;  ///< for messages: `--ttl`, `REDLOCK_RUN_TTL` or `FILE:3: ttl`

  /// For all runs to come, and not only for this one.
  bool is_preset() const { return origin != Origin::flag; }
};

class GivenOptions {
 public:
  explicit GivenOptions(config::GetEnv get_env) : get_env_(get_env) {}

  /// To be called once and first. What is asked for when it is help, the version, or refused;
  /// nullopt when there is a run to be made of the rest.
  std::optional<std::variant<Information, UsageError>> parse(const std::vector<std::string>& args);

  CommandLine& line() { return line_; }
  const char* environment(const char* name) const { return get_env_(name); }

  /// Everything given for an option, by flags, or else by the environment, or else in the file.
  std::vector<Given> given(std::string_view long_name) const;
  std::optional<Given> last(std::string_view long_name) const;
  /// How often a flag was given, and where.
  struct Times {
    int count = 0;
    Origin origin = Origin::nowhere;
  };
  Times times(std::string_view long_name);
  bool has(std::string_view long_name) { return times(long_name).count > 0; }
  /// nullopt when it was not given or is none.
  std::optional<Duration> duration(std::string_view long_name);
  /// A whole number of that range; nullopt when it was not given or is none.
  std::optional<std::int64_t> number(std::string_view long_name, std::int64_t least,
                                     std::int64_t most);
  /// One of a few words; nullopt when it was not given or is none of them.
  template <class Choice>
  std::optional<Choice> choice(std::string_view long_name,
                               std::initializer_list<std::pair<const char*, Choice>> words) {
    const std::optional<Given> word = last(long_name);
    if (!word) return std::nullopt;
    std::string known;
    for (const auto& [name, meaning] : words) {
      if (word->value == name) return meaning;
      known += (known.empty() ? "" : ", ") + std::string(name);
    }
    reject(*word, "is none of " + known);
    return std::nullopt;
  }

  /// The first mistake is the one to mend first: later ones are not kept.
  void fail(std::string message, int code = config::kExitUsage);
  /// A bad value: its place, itself and `why`.
  void reject(const Given& given, const std::string& why);
  const std::optional<UsageError>& mistake() const { return mistake_; }

 private:
  void read_file();
  std::vector<const WrittenOption*> written(std::string_view long_name) const;

  config::GetEnv get_env_;
  std::vector<ConfigLine> file_;
  CommandLine line_;
  std::optional<UsageError> mistake_;
};

}  // namespace redlock::cli
