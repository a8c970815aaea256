// Periodic heartbeats for test jobs.
#pragma once

#include <functional>

namespace redlock::test {

/// Maximum lifetime of a test job.
constexpr long kMaxLifetimeMs = 120'000;

long now_ms();
/// Sleeps for one heartbeat interval.
void sleep_one_interval();

/// Appends a "beat" to `log` every few milliseconds while `keep_running` returns true. With `busy`,
/// spins instead of sleeping between heartbeats.
void heartbeat_while(const char* log, const char* run, const std::function<bool()>& keep_running,
                     bool busy = false);

/// Calls sigaction() with SA_RESTART.
void set_signal_handler(int number, void (*handler)(int));

}  // namespace redlock::test
