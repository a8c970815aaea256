// Programs that ask somebody else to do the work and only wait for it: what they start is no
// descendant of ours, so stopping them does not stop it.
#pragma once

#include <string>
#include <vector>

namespace redlock::report {

/// What to tell a user whose COMMAND begins with such a program, in the middle of a line; empty
/// when it is none that is known.
std::string advice_on_remote_work(const std::vector<std::string>& command);

}  // namespace redlock::report
