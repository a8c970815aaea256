#include "base/accounts.h"

#include <grp.h>
#include <pwd.h>
#include <unistd.h>

#include <cstdio>

namespace redlock {

std::string local_user_name() {
  std::FILE* const file = std::fopen("/etc/passwd", "re");
  if (file == nullptr) return {};

  const passwd* entry = ::fgetpwent(file);
  while (entry != nullptr && entry->pw_uid != ::getuid()) entry = ::fgetpwent(file);
  std::fclose(file);
  return entry == nullptr ? "" : entry->pw_name;
}

std::string missing_group_name(gid_t id) {
  if (id == ::getegid() || ::group_member(id) != 0) return {};
  std::FILE* const file = std::fopen("/etc/group", "re");
  if (file == nullptr) return {};

  const group* entry = ::fgetgrent(file);
  while (entry != nullptr && entry->gr_gid != id) entry = ::fgetgrent(file);
  std::fclose(file);
  if (entry == nullptr) return {};

  const std::string user = local_user_name();
  for (char* const* member = entry->gr_mem; *member != nullptr; ++member) {
    if (*member == user) return entry->gr_name;
  }
  return {};
}

}  // namespace redlock
