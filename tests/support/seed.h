// The seed of every test that should differ from run to run. support/runner.cpp chooses it.
#pragma once

#include <cstdint>

namespace redlock::test {

/// The value of RR_TEST_SEED or, if that is unset, a random number from 1 to 2^32. It is the same
/// throughout the process and in its retries. The first call prints it.
std::uint64_t test_seed();

}  // namespace redlock::test
