// Every option there is: its names, what it means, and where it may be given.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace redlock::cli {

enum class OptionGroup { lock, waiting, servers, command, looking, output, flock };

struct OptionInfo {
  consteval OptionInfo(std::string_view all_names, const char* what, const char* value,
                       OptionGroup in)
      : names(all_names),
        long_name(all_names.substr(all_names.find("--") + 2)),
        meaning(what),
        type(value),
        group(in) {}

  std::string_view names;      ///< "-t,--ttl"; the last one is the long one
  std::string_view long_name;  ///< without its dashes
  const char* meaning;
  const char* type;  ///< of its value; nullptr: a flag
  OptionGroup group;
};

std::span<const OptionInfo> all_options();

/// The option that is written as `word`, `-t` or `--ttl`, or that flock calls so; nullptr if there
/// is none.
const OptionInfo* find_option(std::string_view word);

/// What it does instead of running a COMMAND: only a flag can ask for that.
bool is_action(const OptionInfo& option);
/// Whether it can be given by environment and file, for all runs to come.
bool can_be_preset(const OptionInfo& option);

/// The variable for the option with this long name.
std::string environment_name(std::string_view long_name);

/// The heading of a group in --help.
const char* title_of(OptionGroup group);

/// "; did you mean WORD?" for the one of `words` that `typed` is nearest to; empty if none is near.
std::string suggestion(std::string_view typed, const std::vector<std::string>& words);

}  // namespace redlock::cli
