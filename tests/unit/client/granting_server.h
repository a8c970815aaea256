// Fixtures for client::LeaseClient tests: a server that grants every request, and timeouts.
#pragma once

#include <string>

#include "support/drivers/node_driver.h"
#include "support/servers/fake_redis.h"

namespace redlock::test {

inline const std::string kGranted =
    resp::array({resp::integer(1), resp::bulk("1"), resp::bulk("")});

inline FakeResponse grant(const FakeRedis::Command& /*command*/) {
  return {kGranted};
}

/// A timeout that is expected to expire, and one that is not.
inline constexpr Duration kShort = Duration::milliseconds(200);
inline constexpr Duration kLong = Duration::seconds(20);

inline NodeDriver::Options limits(Duration connect, Duration silence) {
  NodeDriver::Options options;
  options.limits = {connect, silence};
  return options;
}

}  // namespace redlock::test
