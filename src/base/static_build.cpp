#include "base/static_build.h"

namespace redlock {

bool is_static_build() {
  return RR_STATIC_LIBC != 0;
}

}  // namespace redlock
