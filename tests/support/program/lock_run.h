// Launchers for redlock-run and the probe.
#pragma once

#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "support/base/text.h"
#include "support/processes/launch.h"
#include "support/servers/redis_server.h"

namespace redlock::test {

/// Path of redlock-run; the environment variable RR_BINARY overrides it.
std::string binary();
/// Path of the probe (see probe.cpp); the environment variable RR_PROBE overrides it.
std::string probe();

/// redlock-run with these arguments, COMMAND included.
Launch redlock(const std::vector<std::string>& args);
/// The same, preceded by -r for `server`.
Launch redlock(const RedisServer& server, const std::vector<std::string>& args);
/// redlock() with `options`, the name "job", and the probe with `actions` as COMMAND.
Launch probe_job(const RedisServer& server, const std::vector<std::string>& options,
                 const std::vector<std::string>& actions);

/// Installs the build of binary() into `prefix`.
Launch cmake_install(const std::string& prefix);

/// The key of the lock that probe_job() acquires.
inline const std::string kJobKey = "lock:job";
/// The keys of its fencing counter and its history.
inline const std::string kJobFence = "{lock:job}:fence";
inline const std::string kJobHistory = "{lock:job}:history{}:fence";

/// The options of a holder that does not renew during a test, and so notices no change of its key.
inline const std::vector<std::string> kNoRenewal{"--ttl", "1h", "--node-timeout", "15m"};

/// True when nothing but fencing counters and histories is left on the server.
bool only_records_left(RedisServer& server);

/// Splits a sequence of NUL-terminated strings.
std::vector<std::string> split_at_nul(const std::string& text);

}  // namespace redlock::test

namespace doctest {

/// Prints string vectors in failure messages.
template <>
struct StringMaker<std::vector<std::string>> {
  static String convert(const std::vector<std::string>& items) {
    std::string shown;
    for (const std::string& item : items) shown += "[" + item + "]";
    return shown.c_str();
  }
};

}  // namespace doctest
