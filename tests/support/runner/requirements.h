// Privileges, kernel features and packages that not every machine has, for SKIP_UNLESS. The tools
// that scripts/test installs are not listed: a test fails without them.
#pragma once

#include <string>
#include <vector>

#include "support/runner/skip.h"

namespace redlock::test {

/// The test can switch to another user.
Requirement is_root();
/// The test can create namespaces, mount file systems and inspect any process. Root cannot in a
/// default container.
Requirement is_privileged();
/// The test can read the memory, environment and /proc links of the runner and the guard. They are
/// not dumpable, so even their own user sees nothing, and a check for absence would always pass.
Requirement can_inspect_runner();
/// unshare_command() works.
Requirement can_unshare();
/// The nice value of the test is below the maximum, so any user can give a process a higher one.
Requirement can_increase_nice_value();
/// A process that raises its limit dumps core into its working directory.
Requirement can_write_core_files();
/// A socket can be bound to ::1.
Requirement has_ipv6();
/// HungMount works.
Requirement can_mount_fuse();
/// FrozenDisk works.
Requirement can_mount_image();
/// The program `name` is in PATH. The Debian package `package` provides it.
Requirement has_program(const std::string& name, const std::string& package);
/// /usr/bin/python3 can import `module`.
Requirement has_python_module(const std::string& module);

/// Command prefix that runs a program in new namespaces, given as options of unshare(1). Without
/// privileges, it also creates a user namespace.
std::vector<std::string> unshare_command(std::vector<std::string> options);

}  // namespace redlock::test
