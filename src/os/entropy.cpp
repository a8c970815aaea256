#include "os/entropy.h"

#include <fmt/format.h>
#include <sys/random.h>

#include "base/assert.h"

namespace redlock::os {

std::uint64_t random_bits() {
  std::uint64_t bits = 0;
  // Once the pool is initialized, reads of up to 256 bytes are neither short nor interrupted.
  RR_ASSERT(::getrandom(&bits, sizeof bits, 0) == sizeof bits);
  return bits;
}

std::string random_id() {
  return fmt::format("{:016x}{:016x}", random_bits(), random_bits());
}

}  // namespace redlock::os
