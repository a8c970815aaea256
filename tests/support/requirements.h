// Privileges, kernel features and packages that not every machine has, for SKIP_UNLESS. The tools
// that scripts/test installs are not listed: a test fails without them.
#pragma once

#include <string>

#include "support/skip.h"

namespace redlock::test {

/// The test can switch to another user.
Requirement is_root();
/// The test can create namespaces and mount file systems. Root cannot in a default container.
Requirement is_privileged();
/// `unshare --map-root-user --net` works, with or without root.
Requirement has_user_namespaces();
/// `path` exists. The Debian package `package` provides it.
Requirement has_file(const std::string& path, const std::string& package);
/// The program `name` is in PATH.
Requirement has_program(const std::string& name, const std::string& package);
/// /usr/bin/python3 can import `module`.
Requirement has_python_module(const std::string& module);

}  // namespace redlock::test
