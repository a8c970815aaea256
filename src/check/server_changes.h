// The advice for changing a server. It has one rule: change the running server, and then make the
// same change where the server gets that setting at its start.
//
// CONFIG REWRITE is never advised. It copies modules and users from the command line to the file,
// so that the server no longer starts, and it adds a `user default` line that overrides
// `requirepass`.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "redis/server_info.h"

namespace redlock::check {

/// How to keep `settings`, such as "appendonly yes", across a restart of the server with `info`.
/// The result is a clause that ends with the settings, on lines of their own.
std::string keep_settings(const redis::ServerInfo& info,
                          const std::vector<std::string_view>& settings);

/// The command that gives `rules` to `user`, which is empty for the default user. It has a line of
/// its own, which is not wrapped, because its first part would also be a valid command.
std::string acl_command(const std::string& user, const std::string& rules);

/// How to keep the effect of acl_command() across a restart.
inline constexpr const char* kKeepUser =
    "To keep it across restarts, run ACL SAVE if the server has an aclfile. Otherwise, copy the "
    "user's line from ACL LIST, and delete any old one. Put it on the server's command line if the "
    "user is there or the server has no configuration file, and otherwise in that file; see "
    "\"Changing a server\" in redlock-run-servers(7). Then repeat --check";

/// The complete advice to give `rules` to `user`, as a clause.
std::string acl_remedy(const std::string& user, const std::string& rules,
                       const char* where = "every node");

}  // namespace redlock::check
