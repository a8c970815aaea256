#include "admin/own_origin.h"

#include <unistd.h>

#include "os/clock.h"
#include "os/identity.h"
#include "store/token.h"

namespace redlock::admin {

core::Origin own_origin(const config::Config& config) {
  return store::as_stored({.host = os::host_name(),
                           .pid = ::getpid(),
                           .since = os::wall_now(),
                           .user = os::user_name(),
                           .note = config.lock.note.value_or("")});
}

}  // namespace redlock::admin
