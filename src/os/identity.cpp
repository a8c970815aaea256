#include "os/identity.h"

#include <pwd.h>
#include <unistd.h>

#include <array>
#include <cstdio>
#include <cstdlib>

#include "base/text.h"

namespace redlock::os {
namespace {

/// The real user's name from /etc/passwd, or empty. getpwuid(3) is avoided, because it can block on
/// a directory service, and fails in a static build.
std::string local_user_name() {
  std::FILE* const file = std::fopen("/etc/passwd", "re");
  if (file == nullptr) return {};

  const passwd* entry = ::fgetpwent(file);
  while (entry != nullptr && entry->pw_uid != ::getuid()) entry = ::fgetpwent(file);
  std::fclose(file);
  return entry == nullptr ? "" : entry->pw_name;
}

}  // namespace

std::string host_name() {
  std::array<char, 256> name{};
  if (::gethostname(name.data(), name.size() - 1) != 0 || name[0] == '\0') return "unknown";
  return name.data();
}

std::string user_name() {
  for (const std::string& name :
       {or_empty(std::getenv("SUDO_USER")), local_user_name(), or_empty(std::getenv("LOGNAME")),
        or_empty(std::getenv("USER"))}) {
    if (!name.empty()) return name;
  }
  return "uid " + std::to_string(::getuid());
}

}  // namespace redlock::os
