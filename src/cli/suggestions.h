// Hints for unknown options, variables and configuration keys.
#pragma once

#include <string>
#include <string_view>

#include "cli/option_value.h"

namespace redlock::cli {

/// A suffix such as "; did you mean --ttl?" for the unknown name `typed`, or an empty string.
/// `as_option` is the same name in command-line form.
std::string suggest(std::string_view typed, std::string_view as_option, Origin origin);

}  // namespace redlock::cli
