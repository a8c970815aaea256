// Calls a function that may block in a child process, so that the caller can stop waiting for it.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "base/time.h"

namespace redlock::os {

/// Whether the child keeps the caller's descriptors. A child that may become unkillable must not,
/// because it would hold the caller's pipes and file locks open.
enum class ChildDescriptors { kept, closed };

/// Returns the result of `function`, truncated to fit one atomic pipe write. Returns nullopt if the
/// child cannot be created, dies or throws, if `limit` passes, or if HUP, INT, QUIT or TERM is
/// pending and not ignored; that signal stays pending. In the last two cases the child is killed
/// but not reaped. Requires block_signals().
std::optional<std::string> call_in_child(const std::function<std::string()>& function,
                                         Duration limit, ChildDescriptors descriptors);

}  // namespace redlock::os
