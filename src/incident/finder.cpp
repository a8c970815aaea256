#include "incident/finder.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <string_view>
#include <utility>
#include <variant>

#include "base/duration.h"
#include "base/wall_time.h"
#include "config/further_starts.h"
#include "core/incident.h"
#include "core/start_details.h"
#include "os/clock.h"
#include "os/identity.h"
#include "render/occurrence_text.h"
#include "report/incident_text.h"
#include "schedule/syntax.h"
#include "store/history.h"
#include "store/occurrences.h"
#include "store/token.h"

namespace redlock::incident {
namespace {

using report::FailedAttempt;
using Kind = store::Notice::Kind;

/// The Notice::cause shared by all blocked or late occurrences, so that a job reports them at most
/// once in a quiet period.
constexpr const char* kSkipCause = "skipped";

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
bool is_in_use(const core::Start& start) {
  const WallTime next_due = start.details.next_due;
  if (next_due != kEpoch) return os::wall_now() < next_due;
  return start.began() > os::wall_now() - kRecentAge;
}

}  // namespace

void IncidentFinder::on_input(const core::RunInput& input) {
  const auto* const reply = std::get_if<core::ServerReply>(&input);
  if (reply == nullptr) return;
  if (!occurrence_.details.schedule.empty()) clocks_.on_reply(*reply, os::wall_now());
  if (reply->outcome.diagnostics.evicted) evicted_ = reply->outcome.diagnostics.evicted;
  if (const auto& run = reply->outcome.previous_run; run && run->has_survivors)
    run_with_survivors_ = run;
}

void IncidentFinder::on_effect(const core::RunEffect& effect) {
  if (const auto* send = std::get_if<core::Send>(&effect)) {
    clocks_.on_request(*send, os::wall_now());
    if (send->request.reads_starts && !send->request.reads_only) began_in_time_ = true;
  }

  if (std::holds_alternative<core::Granted>(effect)) granted_ = true;
}

Incidents IncidentFinder::find(const core::Verdict& verdict, TimePoint now) const {
  Incidents found{.run = lease_.config().id};
  std::vector<std::optional<Incident>> incidents{paused(verdict, now)};
  if (occurrence_.exists()) {
    // Report only the most specific of the three incidents that can explain one skipped start.
    std::optional<Incident> mismatch = other_schedule(verdict);
    if (!mismatch) mismatch = either_day(verdict);
    if (!mismatch) mismatch = repeated_start(verdict);
    incidents.insert(incidents.end(),
                     {blocked(verdict, now), mismatch, unfinished(verdict), wrong_clock(verdict),
                      paused_time(verdict, now), late(verdict), eviction(), failed(verdict, now)});
  }

  for (std::optional<Incident>& incident : incidents) {
    if (!incident) continue;
    incident->notice.host = os::host_name();
    incident->notice.time = os::wall_now();
    found.all.push_back(std::move(*incident));
  }

  // Let the servers vote on who reports only after a routine result (one that -q hides). Any other
  // result is printed anyway, and may be due to an outage, in which case the vote would fail too.
  if (core::is_routine(verdict)) found.servers = responsive_servers(now);
  return found;
}

std::vector<std::size_t> IncidentFinder::responsive_servers(TimePoint now) const {
  std::vector<std::size_t> servers;
  for (std::size_t i = 0; i < lease_.config().servers; ++i) {
    const core::ServerReport& report = lease_.report(ServerIndex(i));
    const bool silent = report.awaiting_since + lease_.config().timing.node_timeout <= now;
    const bool has_error = !report.reason.empty() || !report.previous_reason.empty();
    const bool failing = has_error && !report.awaiting_since.is_never();
    if (!silent && !failing) servers.push_back(i);
  }
  return servers;
}

std::optional<Incident> IncidentFinder::blocked(const core::Verdict& verdict, TimePoint now) const {
  if (!began_in_time_ || !core::is_dropped(lease_, verdict)) return std::nullopt;

  const core::KeyHolder& holder = lease_.last_held()->holder;
  const bool has_survivors = holder.is_running && !holder.is_broken && run_with_survivors_ &&
                             holder.id.starts_with(run_with_survivors_->id);

  Incident incident{
      {.kind = Kind::held, .cause = kSkipCause, .subject = occurrence_.id, .holder = holder.value},
      has_survivors ? report::survivors_text(occurrence_, *run_with_survivors_, holder.remaining)
                    : report::blocked_text(config_, lease_, now)};
  if (holder.value.has_acquired()) incident.blocking_run = holder.id;
  return incident;
}

/// Reports a pause to a caller that depends on the work, unless a scheduled time will follow.
/// Without -q, RunLogger has printed it already. Only a repetition of the same request during
/// the same pause, as by cron, is limited by the quiet period.
std::optional<Incident> IncidentFinder::paused(const core::Verdict& verdict, TimePoint now) const {
  if (verdict.ending != core::Ending::paused || !lease_.last_held()) return std::nullopt;
  const bool is_needed = occurrence_.exists() || config_.lock.wait > Duration();
  const bool is_routine = config_.output.held_code == 0 || !occurrence_.details.schedule.empty();
  if (!is_needed || is_routine || config_.output.log_level != LogLevel::error) return std::nullopt;

  const std::string request = fmt::format("{} {} {}", lease_.last_held()->holder.value.token,
                                          occurrence_.id, config_.lock.wait.ms());
  return Incident{{.cause = "paused:" + hash_of(request)},
                  report::paused_text(config_.lock, lease_, now)};
}

/// Reports that a pause has stopped a rare job. It is unknown whether a later start will make up
/// for that, because a line with --max-delay need not be polled.
std::optional<Incident> IncidentFinder::paused_time(const core::Verdict& verdict,
                                                    TimePoint now) const {
  if (verdict.ending != core::Ending::paused || !lease_.last_held()) return std::nullopt;

  // A notice about the occurrence itself suppresses the reports that it was blocked or late. Those
  // are new incidents if the pause ends in time for another start.
  const bool ends_in_time = now + lease_.last_held()->holder.remaining < lease_.late_at();
  const bool may_start_again = config::is_polled(config_.lock) && ends_in_time;
  const store::Notice notice{.cause = "paused",
                             .subject = (may_start_again ? "paused:" : "") + occurrence_.id};

  const core::StartDetails& times = occurrence_.details;
  const bool is_rare = times.next_due - times.due > kRareInterval;
  if (is_rare && lease_.other_starts().empty())
    return Incident{notice, report::paused_time_text(config_.lock, lease_, now)};

  // Stores a notice without a message, so that later runs do not report the occurrence as late.
  if (lease_.is_late()) return Incident{notice, ""};
  return std::nullopt;
}

std::optional<Incident> IncidentFinder::late(const core::Verdict& verdict) const {
  if (!lease_.is_late()) return std::nullopt;
  const bool held = !began_in_time_ && core::is_dropped(lease_, verdict);
  if (verdict.ending != core::Ending::late && !held) return std::nullopt;

  return Incident{{Kind::late, kSkipCause, occurrence_.id, format_duration(occurrence_.max_delay)},
                  report::late_text(occurrence_, lease_.other_starts().size())};
}

std::optional<Incident> IncidentFinder::failed(const core::Verdict& verdict, TimePoint now) const {
  const bool has_failed = verdict.ending == core::Ending::command_exited && !verdict.is_success();
  if (!granted_ || !has_failed || !core::is_routine(verdict)) return std::nullopt;

  const std::size_t number = lease_.other_starts().size() + 1;
  const FailedAttempt attempt{
      .number = number,
      .status = verdict.value,
      .is_exhausted = occurrence_.max_starts != 0 && number >= occurrence_.max_starts,
      .is_late = now >= lease_.late_at()};
  return Incident{{.cause = cause_of_failure(occurrence_, attempt)},
                  report::failed_text(config_.lock, attempt)};
}

bool IncidentFinder::is_preempted(const core::Verdict& verdict) const {
  const bool held = verdict.ending == core::Ending::held && lease_.is_held_for_occurrence();
  return (held || is_skipped(verdict)) && !lease_.other_starts().empty();
}

std::optional<Incident> IncidentFinder::other_schedule(const core::Verdict& verdict) const {
  if (!is_preempted(verdict)) return std::nullopt;

  const core::Starts starts = lease_.other_starts();
  // Compare our schedule with that of the first start, which is the successful one, if any.
  const std::string other = starts.front().details.schedule;
  const std::string& own = occurrence_.details.schedule;
  if (schedule::compare_schedules(own, other) != schedule::Comparison::different_times)
    return std::nullopt;

  return Incident{{Kind::other_schedule, "schedule:" + hash_of(own), occurrence_.id, other},
                  report::other_schedule_text(occurrence_, starts.front()),
                  store::OncePer::subject_and_cause};
}

/// Finds an earlier run without a result, unless this run got the lock: AcquireLogger reports it.
std::optional<Incident> IncidentFinder::unfinished(const core::Verdict& verdict) const {
  Incident incident;
  if (const std::optional<core::Start> last = core::unfinished_last_attempt(lease_, verdict)) {
    incident.unfinished_run = store::history_id(last->run);
    incident.message = render::exhausted_text(config_.lock, lease_.other_starts());
  } else if (const auto run = lease_.unfinished_run(); run && is_skipped(verdict) && !granted_) {
    incident.unfinished_run = run->id;
    incident.message = render::unfinished_text(run->origin);
  } else {
    return std::nullopt;
  }

  incident.notice.cause = incident.notice.subject = "unfinished:" + incident.unfinished_run;
  incident.once_per = store::OncePer::subject_and_cause;
  return incident;
}

std::optional<Incident> IncidentFinder::wrong_clock(const core::Verdict& verdict) const {
  const std::optional<Seconds> offset = clocks_.server_offset();
  if (offset && std::chrono::abs(*offset) > kMaxClockOffset) {
    // Put the offset in hours into the cause, so that a wrong server is reported by only one host.
    return Incident{{.cause = fmt::format("clock:{}", (*offset + kHour / 3) / kHour)},
                    report::server_clock_text(*offset)};
  }

  if (std::optional<Incident> early = early_success(verdict)) return early;

  const std::optional<ClockCheck::Peer>& peer = clocks_.peer();
  // Tolerates one more TTL, because a retried release makes a run appear up to that much later.
  const Seconds tolerance = kMaxClockOffset + whole_seconds(config_.lock.timing.ttl);
  if (offset || !peer || std::chrono::abs(peer->offset) <= tolerance) return std::nullopt;
  return Incident{{.cause = "clock"}, report::peer_clock_text(peer->run, peer->offset)};
}

std::optional<Incident> IncidentFinder::early_success(const core::Verdict& verdict) const {
  if (verdict.ending != core::Ending::already_done || !lease_.result()) return std::nullopt;
  const core::Start& success = *lease_.result();

  const std::optional<Seconds> theirs = success.details.clock_offset;
  const std::optional<Seconds> ours = clocks_.server_offset();
  const std::optional<ClockCheck::Peer>& peer = clocks_.peer();
  Seconds ahead{0};
  if (theirs && ours) {
    ahead = *theirs - *ours;
  } else if (peer && success.run.starts_with(peer->run.id)) {
    ahead = peer->offset;
  }

  // Report only if the clock was ahead and the start early: another time zone also starts early.
  const WallTime started = success.began() - ahead;
  if (ahead <= kMaxClockOffset || started >= occurrence_.details.due - kMaxClockOffset)
    return std::nullopt;

  return Incident{{.kind = Kind::wrong_clock,
                   .cause = "early",
                   .subject = occurrence_.id,
                   .holder = store::lock_value_of(success)},
                  report::early_success_text(config_.lock, success, started, ahead)};
}

std::optional<Incident> IncidentFinder::either_day(const core::Verdict& verdict) const {
  const std::optional<schedule::EitherDayTime>& time = occurrence_.either_day_time;
  // A polled job starts at unscheduled times on purpose.
  if (!time || config::may_rely_on_polls(config_.lock) || !is_skipped(verdict)) return std::nullopt;

  const std::string& schedule = occurrence_.details.schedule;
  return Incident{{Kind::dialect, "dialect:" + hash_of(schedule), time->id, schedule},
                  report::either_day_text(schedule, *time),
                  store::OncePer::subject_and_cause};
}

std::optional<Incident> IncidentFinder::repeated_start(const core::Verdict& verdict) const {
  const std::string& schedule = occurrence_.details.schedule;
  if (schedule.empty() || config::may_be_polled(config_.lock) || !is_preempted(verdict))
    return std::nullopt;
  // Ignores a run on a terminal, which was started by hand.
  if (::isatty(STDERR_FILENO) == 1) return std::nullopt;

  const std::string host = store::as_stored({.host = os::host_name(), .pid = 1}).host;
  const core::Starts starts = lease_.other_starts();
  const auto own = std::ranges::find_if(starts, [&host](const core::Start& start) {
    return start.origin && start.origin->host == host;
  });
  if (own == starts.end()) return std::nullopt;

  return Incident{{Kind::repeated_start, "repeat:" + hash_of(schedule), occurrence_.id, schedule},
                  report::repeated_start_text(occurrence_.id, *own),
                  store::OncePer::subject_and_cause};
}

std::optional<Incident> IncidentFinder::eviction() const {
  const std::optional<core::StoredOccurrence>& evicted = evicted_;
  const auto in_use = [](const core::Start& start) { return start.counts() && is_in_use(start); };
  if (!evicted || std::ranges::none_of(evicted->starts, in_use)) return std::nullopt;

  return Incident{{.cause = "eviction"}, report::eviction_text(evicted->id)};
}

}  // namespace redlock::incident
