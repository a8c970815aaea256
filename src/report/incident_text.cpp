#include "report/incident_text.h"

#include <fmt/format.h>

#include <chrono>

#include "base/duration.h"
#include "base/printable.h"
#include "base/wall_time.h"
#include "config/further_starts.h"
#include "render/holder_text.h"
#include "render/occurrence_text.h"

namespace redlock::report {
namespace {

constexpr const char* kClockAdvice =
    "scheduled jobs may run at the wrong time or be skipped; synchronize the clocks";

std::string offset_text(Seconds offset) {
  return format_duration(to_duration(std::chrono::abs(offset))) +
         (offset > Seconds(0) ? " ahead of" : " behind");
}

std::string skipped_text(const config::OccurrenceConfig& occurrence, const std::string& reason) {
  return fmt::format("{} was skipped: {}", render::occurrence_name(occurrence.id), reason);
}

/// The options that would let a run get a held lock. None of them is already on its line.
std::string remedy_for_held_lock(const config::Config& config, const core::Lease& lease) {
  const char* const limit = config.tree.max_run.is_infinite() ? "--max-run" : "a shorter --max-run";
  const std::string free_sooner =
      lease.last_held()->holder.is_retained ? "a shorter cooldown" : limit;
  if (lease.is_late()) return "a longer --max-delay or " + free_sooner;
  if (config.lock.wait == Duration()) return "-w or " + free_sooner;

  // A wait never lasts beyond the next scheduled time.
  const bool can_wait_longer = config.lock.limits.lock.source() == core::WaitLimit::Source::wait;
  return (can_wait_longer ? "a longer -w or " : "") + free_sooner;
}

}  // namespace

std::string blocked_text(const config::Config& config, const core::Lease& lease, TimePoint now) {
  const char* const cause = lease.last_held()->holder.is_retained
                                ? "the lock is retained after an earlier start"
                                : "the lock is taken by other work";
  const std::string reason = fmt::format("{} (use {}; --history lists further skips): {}", cause,
                                         remedy_for_held_lock(config, lease),
                                         render::holder_text(lease, config.lock.slot_keys, now));
  return skipped_text(config.lock.occurrence, reason);
}

std::string survivors_text(const config::OccurrenceConfig& occurrence, const core::PastRun& run,
                           Duration lease_left) {
  const std::string reason = fmt::format(
      "the lock is still held because processes of the run that started {} have survived SIGKILL "
      "(lease ends in {}); the log or mail of that run lists them; if they still run, kill them as "
      "root, or repair the mount on which they hang",
      render::origin_text(run.origin), format_duration(lease_left));
  return skipped_text(occurrence, reason);
}

std::string paused_text(const config::LockConfig& lock, const core::Lease& lease, TimePoint now) {
  return "COMMAND was not started: " + render::holder_text(lease, lock.slot_keys, now);
}

std::string paused_time_text(const config::LockConfig& lock, const core::Lease& lease,
                             TimePoint now) {
  return fmt::format("{} was not started, and the job is not due again until {}; {}: {}",
                     render::occurrence_name(lock.occurrence.id),
                     local_time(lock.occurrence.details.next_due), render::kPausedTimeAdvice,
                     render::holder_text(lease, lock.slot_keys, now));
}

std::string late_text(const config::OccurrenceConfig& occurrence, std::size_t starts,
                      WallTime now) {
  const std::string subject = starts == 0 ? "it" : fmt::format("attempt {}", starts + 1);
  const Duration delay = to_duration(now - occurrence.details.due);

  const std::string reason = fmt::format(
      "{} did not start within {} (--max-delay) of the scheduled time, which was {} "
      "ago; to run it now, omit --max-delay",
      subject, format_duration(occurrence.max_delay), format_duration(delay));
  return skipped_text(occurrence, reason);
}

std::string failed_text(const config::LockConfig& lock, const FailedAttempt& attempt) {
  const config::OccurrenceConfig& occurrence = lock.occurrence;
  std::string details = ", and no attempt is left";
  if (attempt.allows_retry()) {
    details = fmt::format(" in attempt {}{}", attempt.number,
                          attempt.number > core::kMaxStarts ? " or later" : "");
    if (!occurrence.details.schedule.empty() && !config::has_means_of_retry(lock))
      details += "; a retry needs -w on another host, or a later start";
  } else if (!attempt.is_exhausted) {
    details += ", because --max-delay has passed";
  }

  return fmt::format(
      "{} has failed: COMMAND exited with status {}{}; -q reports similar failures at most every "
      "12 hours, so see --history for others",
      render::occurrence_name(occurrence.id), attempt.status, details);
}

std::string other_schedule_text(const config::OccurrenceConfig& occurrence,
                                const core::Start& start) {
  const std::string reason =
      fmt::format("it was started {} under a different schedule, '{}' instead of '{}'; {}",
                  render::origin_text(start), printable(start.details.schedule),
                  occurrence.details.schedule, render::kOtherScheduleAdvice);
  return skipped_text(occurrence, reason);
}

std::string either_day_text(std::string_view schedule, const schedule::EitherDayTime& time) {
  return fmt::format("the start at {} was skipped, because it is not a time of '{}': {}",
                     local_time(time.due), schedule, render::either_day_advice(time.portable_text));
}

std::string repeated_start_text(std::string_view id, const core::Start& start,
                                std::string_view host) {
  return fmt::format("repeated start skipped: this host already started {} at {}; {}",
                     render::occurrence_name(id), local_time(start.began()),
                     render::repeated_start_advice(host));
}

std::string server_clock_text(Seconds offset) {
  return fmt::format("the clock of this host is {} that of the server: {}", offset_text(offset),
                     kClockAdvice);
}

std::string peer_clock_text(const core::PastRun& run, Seconds offset) {
  return fmt::format("the clock of the previous run, {}, was {} that of this host: {}",
                     render::origin_text(run.origin), offset_text(offset), kClockAdvice);
}

std::string early_success_text(const config::LockConfig& lock, const core::Start& success,
                               WallTime started, Seconds ahead) {
  const std::string reason = fmt::format(
      "it was done too early, at {}, by a run {}, whose clock was {} that of "
      "this host; synchronize the clocks; to run it again, {}",
      local_time(started), render::origin_text(success), offset_text(ahead),
      render::forget_advice(lock));
  return skipped_text(lock.occurrence, reason);
}

std::string eviction_text(std::string_view id) {
  return fmt::format(
      "the record of the recent {} was deleted to make room, so it can run again; spread the IDs "
      "over several names, and use --check to verify that the ACL allows the archives",
      render::occurrence_name(id));
}

}  // namespace redlock::report
