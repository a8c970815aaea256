// Emulates a container with a PID namespace. The test must require is_privileged().
#pragma once

#include <string>
#include <vector>

namespace redlock::test {

/// Runs a command as init of a new PID namespace, which is destroyed when unshare exits.
inline const std::vector<std::string> kAsInit{"unshare", "--pid", "--fork", "--kill-child",
                                              "--mount-proc"};

}  // namespace redlock::test
