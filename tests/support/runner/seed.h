// The seed for the random choices of the tests. support/runner/runner.cpp chooses it.
#pragma once

#include <cstdint>

namespace redlock::test {

/// The value of RR_TEST_SEED. The default is 1 in the quick run, and a random number from 1 to 2^32
/// at full size. It is the same throughout the process and in its retries. The first call prints
/// it.
std::uint64_t test_seed();

}  // namespace redlock::test
