// The local users and groups. Only /etc/passwd and /etc/group are read: getpwuid(3) and getgrgid(3)
// can block on a directory service, and fail in a static build.
#pragma once

#include <sys/types.h>

#include <string>

namespace redlock {

/// The name of the real user; empty if it is not listed.
std::string local_user_name();

/// The name of the group `id` if it lists the real user as a member, but this process is not in it;
/// otherwise empty. A process keeps the groups that it had when it started.
std::string missing_group_name(gid_t id);

}  // namespace redlock
