#include "incident/finder.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "base/duration.h"
#include "base/wall_time.h"
#include "config/further_starts.h"
#include "core/incident.h"
#include "render/occurrence_text.h"
#include "report/incident_text.h"
#include "schedule/syntax.h"
#include "store/history.h"
#include "store/token.h"

namespace redlock::incident {
namespace {

using report::FailedAttempt;
using Kind = store::Notice::Kind;

/// The Notice::cause shared by all blocked or late occurrences, so that a job reports them at most
/// once in a quiet period.
constexpr const char* kSkipCause = "skipped";

/// A smaller difference between two clocks is not reported.
constexpr Seconds kMaxClockOffset{60};
constexpr Seconds kHour = std::chrono::hours(1);
constexpr Seconds kRecentAge = std::chrono::days(1);
/// A pause that skips a scheduled time is reported if the next one is more than this much later.
/// That includes a weekly job, but not the Friday of one that runs on weekdays.
constexpr Seconds kRareInterval = std::chrono::days(6);

std::string hash_of(std::string_view text) {
  return fmt::format("{:016x}", store::stable_hash(text));
}

/// Each kind of attempt has its own cause, so that neither a first failure that a retry has
/// repaired nor other work under the lock suppresses the report of a scheduled time that is lost.
std::string cause_of_failure(const config::OccurrenceConfig& occurrence,
                             const FailedAttempt& attempt) {
  std::string cause = "failed";
  if (attempt.allows_retry()) cause += attempt.number == 1 ? ":first" : ":later";
  if (occurrence.details.schedule.empty()) cause += ":once-for";
  return cause;
}

bool is_skipped(const core::Verdict& verdict) {
  return verdict.ending == core::Ending::already_done ||
         verdict.ending == core::Ending::exhausted || verdict.ending == core::Ending::late;
}

/// Whether runs may still request the occurrence of `start`. A scheduled time is in use until the
/// next one is due, and a --once-for ID for kRecentAge after its start.
bool is_in_use(const core::Start& start, WallTime now) {
  const WallTime next_due = start.details.next_due;
  if (next_due != kEpoch) return now < next_due;
  return start.began() > now - kRecentAge;
}

std::vector<std::size_t> responsive_servers(const EndedRun& run) {
  std::vector<std::size_t> servers;
  for (std::size_t i = 0; i < run.lease.config().servers; ++i) {
    const core::ServerReport& report = run.lease.report(ServerIndex(i));
    const bool silent = report.awaiting_since + run.lease.config().timing.node_timeout <= run.now;
    const bool has_error = !report.reason.empty() || !report.previous_reason.empty();
    const bool failing = has_error && !report.awaiting_since.is_never();
    if (!silent && !failing) servers.push_back(i);
  }
  return servers;
}

std::optional<Incident> blocked(const EndedRun& run) {
  const config::OccurrenceConfig& occurrence = run.config.lock.occurrence;
  if (!run.observed.began_in_time || !core::is_dropped(run.lease, run.verdict)) return std::nullopt;

  const core::KeyHolder& holder = run.lease.last_held()->holder;
  const std::optional<core::PastRun>& killed_run = run.observed.run_with_survivors;
  const bool has_survivors =
      holder.is_running && !holder.is_broken && killed_run && holder.id.starts_with(killed_run->id);

  Incident incident{
      {.kind = Kind::held, .cause = kSkipCause, .subject = occurrence.id, .holder = holder.value},
      has_survivors ? report::survivors_text(occurrence, *killed_run, holder.remaining)
                    : report::blocked_text(run.config, run.lease, run.now)};
  if (holder.value.has_acquired()) incident.blocking_run = holder.id;
  return incident;
}

/// Reports a pause to a caller that depends on the work, unless a scheduled time will follow.
/// Without -q, RunLogger has printed it already. Only a repetition of the same request during
/// the same pause, as by cron, is limited by the quiet period.
std::optional<Incident> paused(const EndedRun& run) {
  const config::OccurrenceConfig& occurrence = run.config.lock.occurrence;
  if (run.verdict.ending != core::Ending::paused || !run.lease.last_held()) return std::nullopt;
  const bool is_needed = occurrence.exists() || run.config.lock.wait > Duration();
  const bool is_routine = run.config.output.held_code == 0 || !occurrence.details.schedule.empty();
  if (!is_needed || is_routine || !run.is_quiet) return std::nullopt;

  const std::string request = fmt::format("{} {} {}", run.lease.last_held()->holder.value.token,
                                          occurrence.id, run.config.lock.wait.ms());
  return Incident{{.cause = "paused:" + hash_of(request)},
                  report::paused_text(run.config.lock, run.lease, run.now)};
}

/// Reports that a pause has stopped a rare job. It is unknown whether a later start will make up
/// for that, because a line with --max-delay need not be polled.
std::optional<Incident> paused_time(const EndedRun& run) {
  const config::OccurrenceConfig& occurrence = run.config.lock.occurrence;
  if (run.verdict.ending != core::Ending::paused || !run.lease.last_held()) return std::nullopt;

  // A notice about the occurrence itself suppresses the reports that it was blocked or late. Those
  // are new incidents if the pause ends in time for another start.
  const bool ends_in_time = run.now + run.lease.last_held()->holder.remaining < run.lease.late_at();
  const bool may_start_again = config::is_polled(run.config.lock) && ends_in_time;
  const store::Notice notice{.cause = store::kPausedCause,
                             .subject = (may_start_again ? "paused:" : "") + occurrence.id};

  const core::StartDetails& times = occurrence.details;
  const bool is_rare = times.next_due - times.due > kRareInterval;
  if (is_rare && run.lease.other_starts().empty())
    return Incident{notice, report::paused_time_text(run.config.lock, run.lease, run.now)};

  // Stores a notice without a message, so that later runs do not report the occurrence as late.
  if (run.lease.is_late()) return Incident{notice, ""};
  return std::nullopt;
}

std::optional<Incident> late(const EndedRun& run) {
  const config::OccurrenceConfig& occurrence = run.config.lock.occurrence;
  if (!run.lease.is_late()) return std::nullopt;
  const bool held = !run.observed.began_in_time && core::is_dropped(run.lease, run.verdict);
  if (run.verdict.ending != core::Ending::late && !held) return std::nullopt;

  return Incident{{Kind::late, kSkipCause, occurrence.id, format_duration(occurrence.max_delay)},
                  report::late_text(occurrence, run.lease.other_starts().size(), run.wall_now)};
}

std::optional<Incident> failed(const EndedRun& run) {
  const config::OccurrenceConfig& occurrence = run.config.lock.occurrence;
  const bool has_failed =
      run.verdict.ending == core::Ending::command_exited && !run.verdict.is_success();
  if (!run.observed.was_granted || !has_failed || !core::is_routine(run.verdict))
    return std::nullopt;

  const std::size_t number = run.lease.other_starts().size() + 1;
  const FailedAttempt attempt{
      .number = number,
      .status = run.verdict.value,
      .is_exhausted = occurrence.max_starts != 0 && number >= occurrence.max_starts,
      .is_late = run.now >= run.lease.late_at()};
  return Incident{{.cause = cause_of_failure(occurrence, attempt)},
                  report::failed_text(run.config.lock, attempt)};
}

/// Whether the run is skipped because its occurrence already has a start.
bool is_preempted(const EndedRun& run) {
  const bool held = run.verdict.ending == core::Ending::held && run.lease.is_held_for_occurrence();
  return (held || is_skipped(run.verdict)) && !run.lease.other_starts().empty();
}

std::optional<Incident> other_schedule(const EndedRun& run) {
  const config::OccurrenceConfig& occurrence = run.config.lock.occurrence;
  if (!is_preempted(run)) return std::nullopt;

  const core::Starts starts = run.lease.other_starts();
  // Compare our schedule with that of the first start, which is the successful one, if any.
  const std::string other = starts.front().details.schedule;
  const std::string& own = occurrence.details.schedule;
  if (schedule::compare_schedules(own, other) != schedule::Comparison::different_times)
    return std::nullopt;

  return Incident{{Kind::other_schedule, "schedule:" + hash_of(own), occurrence.id, other},
                  report::other_schedule_text(occurrence, starts.front()),
                  store::OncePer::subject_and_cause};
}

/// Finds an earlier run without a result, unless this run got the lock: AcquireLogger reports it.
std::optional<Incident> unfinished(const EndedRun& run) {
  Incident incident;
  if (const std::optional<core::Start> last =
          core::unfinished_last_attempt(run.lease, run.verdict)) {
    incident.unfinished_run = store::history_id(last->run);
    incident.message = render::exhausted_text(run.config.lock, run.lease.other_starts());
  } else if (const auto past = run.lease.unfinished_run();
             past && is_skipped(run.verdict) && !run.observed.was_granted) {
    incident.unfinished_run = past->id;
    incident.message = render::unfinished_text(past->origin);
  } else {
    return std::nullopt;
  }

  incident.notice.cause = incident.notice.subject = "unfinished:" + incident.unfinished_run;
  incident.once_per = store::OncePer::subject_and_cause;
  return incident;
}

std::optional<Incident> early_success(const EndedRun& run) {
  const config::OccurrenceConfig& occurrence = run.config.lock.occurrence;
  if (run.verdict.ending != core::Ending::already_done || !run.lease.result()) return std::nullopt;
  const core::Start& success = *run.lease.result();

  const std::optional<Seconds> theirs = success.details.clock_offset;
  const std::optional<Seconds> ours = run.observed.clocks.server_offset();
  const std::optional<ClockCheck::Peer>& peer = run.observed.clocks.peer();
  Seconds ahead{0};
  if (theirs && ours) {
    ahead = *theirs - *ours;
  } else if (peer && success.run.starts_with(peer->run.id)) {
    ahead = peer->offset;
  }

  // Report only if the clock was ahead and the start early: another time zone also starts early.
  const WallTime started = success.began() - ahead;
  if (ahead <= kMaxClockOffset || started >= occurrence.details.due - kMaxClockOffset)
    return std::nullopt;

  return Incident{{.kind = Kind::wrong_clock,
                   .cause = "early",
                   .subject = occurrence.id,
                   .holder = store::lock_value_of(success)},
                  report::early_success_text(run.config.lock, success, started, ahead)};
}

std::optional<Incident> wrong_clock(const EndedRun& run) {
  const std::optional<Seconds> offset = run.observed.clocks.server_offset();
  if (offset && std::chrono::abs(*offset) > kMaxClockOffset) {
    // Put the offset in hours into the cause, so that a wrong server is reported by only one host.
    return Incident{{.cause = fmt::format("clock:{}", (*offset + kHour / 3) / kHour)},
                    report::server_clock_text(*offset)};
  }

  if (std::optional<Incident> early = early_success(run)) return early;

  const std::optional<ClockCheck::Peer>& peer = run.observed.clocks.peer();
  // Tolerates one more TTL, because a retried release makes a run appear up to that much later.
  const Seconds tolerance = kMaxClockOffset + whole_seconds(run.config.lock.timing.ttl);
  if (offset || !peer || std::chrono::abs(peer->offset) <= tolerance) return std::nullopt;
  return Incident{{.cause = "clock"}, report::peer_clock_text(peer->run, peer->offset)};
}

std::optional<Incident> either_day(const EndedRun& run) {
  const config::OccurrenceConfig& occurrence = run.config.lock.occurrence;
  const std::optional<schedule::EitherDayTime>& time = occurrence.either_day_time;
  // A polled job starts at unscheduled times on purpose.
  if (!time || config::may_rely_on_polls(run.config.lock) || !is_skipped(run.verdict))
    return std::nullopt;

  const std::string& schedule = occurrence.details.schedule;
  return Incident{{Kind::dialect, "dialect:" + hash_of(schedule), time->id, schedule},
                  report::either_day_text(schedule, *time),
                  store::OncePer::subject_and_cause};
}

std::optional<Incident> repeated_start(const EndedRun& run) {
  const config::OccurrenceConfig& occurrence = run.config.lock.occurrence;
  const std::string& schedule = occurrence.details.schedule;
  if (schedule.empty() || config::may_be_polled(run.config.lock) || !is_preempted(run))
    return std::nullopt;
  // Ignores a run on a terminal, which was started by hand.
  if (run.is_on_terminal) return std::nullopt;

  const std::string host = store::as_stored({.host = run.host, .pid = 1}).host;
  const core::Starts starts = run.lease.other_starts();
  const auto own = std::ranges::find_if(starts, [&host](const core::Start& start) {
    return start.origin && start.origin->host == host;
  });
  if (own == starts.end()) return std::nullopt;

  return Incident{{Kind::repeated_start, "repeat:" + hash_of(schedule), occurrence.id, schedule},
                  report::repeated_start_text(occurrence.id, *own, run.host),
                  store::OncePer::subject_and_cause};
}

std::optional<Incident> eviction(const EndedRun& run) {
  const std::optional<core::StoredOccurrence>& evicted = run.observed.evicted;
  const auto in_use = [&run](const core::Start& start) {
    return start.counts() && is_in_use(start, run.wall_now);
  };
  if (!evicted || std::ranges::none_of(evicted->starts, in_use)) return std::nullopt;

  return Incident{{.cause = "eviction"}, report::eviction_text(evicted->id)};
}

}  // namespace

Incidents find_incidents(const EndedRun& run) {
  Incidents found{.run = run.lease.config().id};
  std::vector<std::optional<Incident>> incidents{paused(run)};
  if (run.config.lock.occurrence.exists()) {
    // Report only the most specific of the three incidents that can explain one skipped start.
    std::optional<Incident> mismatch = other_schedule(run);
    if (!mismatch) mismatch = either_day(run);
    if (!mismatch) mismatch = repeated_start(run);
    incidents.insert(incidents.end(), {blocked(run), mismatch, unfinished(run), wrong_clock(run),
                                       paused_time(run), late(run), eviction(run), failed(run)});
  }

  for (std::optional<Incident>& incident : incidents) {
    if (!incident) continue;
    incident->notice.host = run.host;
    incident->notice.time = run.wall_now;
    found.all.push_back(std::move(*incident));
  }

  // Let the servers vote on who reports only after a routine result (one that -q hides). Any other
  // result is printed anyway, and may be due to an outage, in which case the vote would fail too.
  if (core::is_routine(run.verdict)) found.servers = responsive_servers(run);
  return found;
}

}  // namespace redlock::incident
