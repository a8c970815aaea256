#include "admin/own_origin.h"

#include <unistd.h>

#include <string>

#include "os/clock.h"
#include "os/identity.h"

namespace redlock::admin {

store::Holder own_origin(const config::Config& config) {
  const std::string text = store::format_origin({.host = os::host_name(),
                                                 .pid = ::getpid(),
                                                 .since = os::wall_now(),
                                                 .user = os::user_name(),
                                                 .note = config.lock.note.value_or("")});
  return store::parse_origin(text).value();
}

}  // namespace redlock::admin
