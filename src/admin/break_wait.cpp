// Waits until the runs that --break has taken a lock from have stopped, and frees the lock.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <ranges>
#include <thread>

#include "admin/break.h"
#include "base/duration.h"
#include "base/printable.h"
#include "config/exit_code.h"
#include "job/read_job.h"
#include "os/clock.h"

namespace redlock::admin {
namespace {

constexpr Duration kPollInterval = Duration::milliseconds(200);
constexpr Duration kProgressInterval = Duration::seconds(10);

/// The time until a repeated --break may free the lock of `target`; infinite for a first one.
Duration until_repetition(const BreakTarget& target) {
  if (!target.broken_at) return Duration::infinite();

  // The stored time has whole seconds, and may come from a clock that is ahead.
  const WallTime now = os::wall_now();
  const WallTime broken_at = std::min(*target.broken_at, now) + Seconds(1);
  return std::min(to_duration(broken_at - os::wall_now_ms()) + kStopTime, kStopTime);
}

void log_progress(Duration left, Log& log) {
  // Shows the holder first, even if stdout is a pipe.
  std::fflush(stdout);
  log.warning(fmt::format("waiting up to {}s for the job to stop",
                          std::chrono::ceil<Seconds>(whole_ms(left)).count()));
}

/// Frees the locks of `ready`. Logs a failure, and returns the exit status.
int free_locks(client::BatchClient& client, const job::Job& job, const BreakTargets& ready,
               Log& log) {
  const job::Problems problems =
      job::problems_of(client.query<BreakUpdate>(client::Scope::update, job, ready, std::nullopt));
  if (job::has_quorum(problems, job.server_count())) return 0;

  const int code = job::report_problems(problems, job.server_count(), /*succeeded=*/false, log);
  log.error("the lock could not be freed, so it may stay until its lease ends; repeat --break");
  return code;
}

/// Logs why the `targets` stay locked, and returns the exit status. `job` is their last state.
int report_timeout(const job::Job& job, const BreakTargets& targets, Log& log) {
  if (!job::has_quorum(job.lock_problems, job.server_count())) {
    const int code =
        job::report_problems(job.lock_problems, job.server_count(), /*succeeded=*/false, log);
    log.error("it is unknown whether the job has stopped, so the lock stays until its lease ends");
    return code;
  }

  for (const std::uint32_t slot : std::views::keys(targets)) {
    const job::Lock& lock = lock_of_slot(job, slot);
    log.error(fmt::format(
        "the job may still be running, so {} stays until its lease ends in {}; a holder notices "
        "--break only at its next renewal; repeat --break only if you know that the job has ended",
        slot > 0 ? "the lock " + printable(lock.name) : "the lock",
        format_duration(lock.status.value().remaining)));
  }
  return config::kExitHeld;
}

}  // namespace

int free_when_stopped(const config::Config& config, client::BatchClient& client,
                      BreakTargets& targets, Log& log) {
  std::map<std::uint32_t, TimePoint> repeated_at;
  for (const auto& [slot, target] : targets)
    repeated_at[slot] = os::boot_now() + until_repetition(target);

  const TimePoint deadline = os::boot_now() + kStopTime;
  TimePoint progress_at = os::boot_now();
  while (true) {
    // Takes the time before the read, so that a lease of at most kStopTime is seen to have ended.
    const TimePoint now = os::boot_now();
    const job::Job job = job::read_job(config, client, {.waiters = false, .occurrences = false});

    BreakTargets ready;
    for (const auto& [slot, target] : targets) {
      if (target.has_stopped(job) || repeated_at[slot] <= now) ready.emplace(slot, target);
    }
    if (!ready.empty() && job::has_quorum(job.lock_problems, job.server_count())) {
      if (const int code = free_locks(client, job, ready, log); code != 0) return code;
      for (const std::uint32_t slot : std::views::keys(ready)) targets.erase(slot);
    }

    if (targets.empty()) return 0;
    if (now >= deadline) return report_timeout(job, targets, log);

    if (now >= progress_at) {
      TimePoint end = now;
      for (const std::uint32_t slot : std::views::keys(targets))
        end = std::max(end, std::min(repeated_at[slot], deadline));
      log_progress(end - now, log);
      progress_at = progress_at + kProgressInterval;
    }
    std::this_thread::sleep_for(whole_ms(kPollInterval));
  }
}

}  // namespace redlock::admin
