// Random numbers from the kernel, for unique tokens and jitter.
#pragma once

#include <cstdint>
#include <string>

namespace redlock::os {

std::uint64_t random_bits();

/// 128 bits from getrandom(2) as 32 lower-case hex digits.
std::string random_id();

}  // namespace redlock::os
