#include "os/identity.h"

#include <unistd.h>

#include <array>
#include <cstdlib>

#include "base/accounts.h"
#include "base/text.h"

namespace redlock::os {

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
