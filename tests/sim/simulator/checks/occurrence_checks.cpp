#include "sim/simulator/checks/occurrence_checks.h"

#include <algorithm>

#include "core/deadlines.h"
#include "sim/simulator/world.h"

namespace redlock::sim {

std::size_t OccurrenceChecks::quorum() const {
  return core::quorum_of(world_.servers.size());
}

bool OccurrenceChecks::is_fault_free() const {
  return world_.faults_ended_at() == TimePoint();
}

// --- servers

void OccurrenceChecks::on_key_set(const Server& server, const Message& message) {
  if (message.occurrence.empty()) return;
  facts_[message.occurrence].runs[message.run].votes[message.request.attempt].insert(server.index);
}

void OccurrenceChecks::on_stored(Server& server, const Message& message) {
  static constexpr const char* kEvents[] = {
      "node %n stores a start from run %v", "node %n stores a cancellation from run %v",
      "node %n stores a failure from run %v", "node %n stores a success from run %v"};
  const core::Start& start = *message.request.start;
  world_.record(Trace::kNone, kEvents[static_cast<int>(start.state)], server.index, message.run);
  if (!start.counts() || start.run != run_name(message.run)) return;
  Facts& facts = facts_[message.occurrence];
  RunFacts& run = facts.runs[message.run];
  if (run.votes[start.attempt].size() < quorum()) {
    world_.checks.violate(Check::false_start, start.run + " records a start without a quorum");
  }
  if (start.state != core::Start::State::running) run.stored_result.insert(server.index);
  if (start.state == core::Start::State::succeeded && server.holds(message.run, start.attempt)) {
    run.released_with_success.insert(server.index);
    if (run.released_with_success.size() >= quorum()) facts.success_recorded = true;
  }
}

void OccurrenceChecks::on_data_loss(const Server& server) {
  for (auto& [id, facts] : facts_) facts.data_lost_at = world_.schedule.now();
  for (auto& [host, view] : views_) view.stored.at(server.index).clear();
}

// --- the guarantees

void OccurrenceChecks::on_attempt(const Host& host) {
  if (host.command().occurrence.empty()) return;
  View& view = views_[host.index];
  const bool was_held = std::ranges::any_of(
      view.holders, [this](const auto& holder) { return holder.second >= quorum(); });
  const std::uint64_t turns = view.ahead_at_free_lock;
  view = {};
  view.turns_before_attempt = turns;
  view.follows_backoff = host.attempt().get() > 1 && !was_held;
  for (const auto& server : world_.servers) {
    view.stored.push_back(server->record().starts_of(host.command().occurrence));
  }
}

void OccurrenceChecks::on_reply(const Host& host, const core::Outcome& outcome) {
  if (!host.command().occurrence.empty() && outcome.reply_code == core::ReplyCode::gone) {
    std::uint64_t& ahead = views_.at(host.index).ahead_at_free_lock;
    ahead = std::max(ahead, outcome.queue_entry.ahead);
  }

  if (!outcome.starts) return;
  View& view = views_.at(host.index);
  for (const core::Start& start : *outcome.starts) {
    if (start.counts() && start.run != run_name(host.run_id())) view.counted.insert(start.run);
  }
  const bool voting = host.run()->lease().state() == core::Lease::State::acquiring;
  if (voting && outcome.reply_code == core::ReplyCode::held) ++view.holders[outcome.holder.id];
}

/// Whether the server was certain to reply to the current attempt within the node timeout.
bool OccurrenceChecks::is_responsive(const Host& host, std::size_t server) const {
  const Plan& plan = world_.plan;
  const Duration timeout = plan.timing.node_timeout;
  // The acquire may have to wait for a connection and for one earlier request.
  const Duration latency = plan.max_connect_time + plan.max_delay * 4 + plan.site_round_trip * 3;
  const Duration wait = host.command().wait;
  const TimePoint deadline =
      host.began() + (wait > Duration() ? wait : plan.timing.connect_timeout);
  return plan.slow_one_in == 0 && latency < timeout && !host.was_paused() &&
         host.attempt_began() + timeout * 2 < deadline &&
         host.links[server]->last_fault() < host.attempt_began() - timeout;
}

template <class Predicate>
bool OccurrenceChecks::must_find(const Host& host, Predicate matches) const {
  std::size_t without = 0;
  for (std::size_t server = 0; server < world_.servers.size(); ++server) {
    if (std::ranges::none_of(views_.at(host.index).stored[server], matches)) {
      ++without;
    } else if (is_responsive(host, server)) {
      return true;
    }
  }
  return without < quorum();
}

void OccurrenceChecks::on_job_start(const Host& host) {
  const Command& command = host.command();
  if (command.occurrence.empty()) return;
  Facts& facts = facts_[command.occurrence];
  const bool intact = facts.data_lost_at == TimePoint::past();
  const auto is_success = [](const core::Start& start) {
    return start.state == core::Start::State::succeeded;
  };
  if ((intact && facts.success_recorded) || must_find(host, is_success)) {
    world_.checks.violate(Check::repeated, host_name(host.index) + " starts after a success");
  }
  const auto earlier = std::ranges::count_if(facts.jobs, [&](const auto& job) {
    return intact || must_find(host, [&](const core::Start& start) {
             return start.run == job.first && start.attempt == job.second;
           });
  });
  if (command.max_starts > 0 && earlier >= command.max_starts) {
    world_.checks.violate(Check::start_limit, host_name(host.index) + " exceeds --attempts");
  }
  facts.jobs.emplace(run_name(host.run_id()), host.attempt());
}

void OccurrenceChecks::on_job_success(const Host& host) {
  if (!host.command().occurrence.empty()) facts_[host.command().occurrence].succeeded = true;
}

// --- what runs report

void OccurrenceChecks::on_released(const Host& host, const core::Released& released) {
  if (host.command().occurrence.empty()) return;
  Facts& facts = facts_[host.command().occurrence];
  if (!facts.jobs.contains(run_name(host.run_id()))) return;
  if (released.recorded && facts.runs[host.run_id()].stored_result.size() < quorum()) {
    world_.checks.violate(Check::false_recorded,
                          "no quorum has the result of " + host_name(host.index));
  } else if (!released.recorded && is_fault_free()) {
    world_.checks.violate(Check::liveness, host_name(host.index) + " does not record its result");
  }
}

void OccurrenceChecks::on_run_end(const Host& host, const core::Verdict& verdict) {
  const Command& command = host.command();
  if (command.occurrence.empty()) return;
  Facts& facts = facts_[command.occurrence];
  if (facts.jobs.contains(run_name(host.run_id()))) {
    if (++facts.results == command.max_starts || verdict.is_success())
      facts.finished_at = world_.schedule.now();
    return;
  }
  if (verdict.ending == core::Ending::already_done) {
    ++world_.counts.already_done;
    if (!facts.succeeded) world_.checks.violate(Check::false_done, "no job has succeeded");
  } else if (verdict.ending != core::Ending::lost) {
    // A runner whose guard has died cannot know whether COMMAND was executed.
    check_cancelled(host);
  }
  if (verdict.ending == core::Ending::exhausted) check_exhausted(host, facts);
  if (verdict.ending == core::Ending::late) check_late(host, facts);
  if (is_fault_free()) check_prompt_exit(host, facts);
}

void OccurrenceChecks::check_exhausted(const Host& host, const Facts& facts) {
  ++world_.counts.exhausted;
  const Command& command = host.command();
  // A fault can delay a cancellation, or kill a host before its job starts, so the servers may
  // report more starts than there were jobs.
  const std::size_t reported = is_fault_free() ? 0 : views_.at(host.index).counted.size();
  const std::size_t starts = std::max(facts.jobs.size(), reported);
  if (command.max_starts == 0 || starts < command.max_starts) {
    world_.checks.violate(Check::false_exhausted,
                          "there were only " + std::to_string(starts) + " starts");
  }
  for (const auto& other : world_.hosts) {
    if (other->command().occurrence != command.occurrence || !other->guard.job_alive()) continue;
    const bool healthy =
        other->valid_until() > other->local() && facts.data_lost_at < other->attempt_began();
    if (healthy && (is_fault_free() || other->job_began < host.attempt_began())) {
      world_.checks.violate(Check::false_exhausted, host_name(other->index) + " may still succeed");
    }
  }
}

/// A run with a longer --max-delay may start the job after the attempt has begun.
void OccurrenceChecks::check_late(const Host& host, const Facts& facts) {
  ++world_.counts.late;
  const auto is_success = [](const core::Start& start) {
    return start.state == core::Start::State::succeeded;
  };
  if (must_find(host, is_success))
    world_.checks.violate(Check::false_late, host_name(host.index) + " ignores a success");
  for (const auto& other : world_.hosts) {
    if (other->command().occurrence != host.command().occurrence || !other->guard.job_alive())
      continue;
    if (other->valid_until() > other->local() && facts.data_lost_at < other->attempt_began() &&
        other->job_began < host.attempt_began()) {
      world_.checks.violate(Check::false_late, host_name(other->index) + " is running the job");
    }
  }
}

/// Has the same delay and exemptions as Checks::check_leaked_keys(). A snapshot can restore a
/// start.
void OccurrenceChecks::check_cancelled(const Host& host) {
  const TimePoint since = world_.schedule.now() - Duration::seconds(1);
  if (host.runner.resumed_at() >= since) return;
  const auto check = [this, &host, since, began = host.began(), id = host.command().occurrence,
                      run = run_name(host.run_id())] {
    if (facts_[id].data_lost_at >= began) return;
    for (const auto& link : host.links) {
      const core::Starts starts = world_.servers[link->server()]->record().starts_of(id);
      const auto own = std::ranges::find(starts, run, &core::Start::run);
      if (own == starts.end() || !own->counts() || link->last_fault() >= since) continue;
      // A reader that has found a success stores that instead of its cancellation.
      if (core::find_success(starts) != nullptr) continue;
      world_.checks.violate(Check::false_start,
                            run + " left its start on node " + std::to_string(link->server() + 1));
    }
  };
  world_.schedule.in(Duration::milliseconds(950), check);
}

/// Allows for the rest of one attempt with its rollback and queue request, and for another attempt.
void OccurrenceChecks::check_prompt_exit(const Host& host, const Facts& facts) {
  const Plan& plan = world_.plan;
  Duration limit = plan.max_connect_time + plan.max_delay * 12 + Duration::milliseconds(100);
  if (host.began() + host.command().wait <= host.attempt_began() && host.attempt().get() > 1) {
    // Without a wait, or after its end, there are no notifications, and a pause takes up to this
    // long.
    limit = limit + Duration::milliseconds(500);
  } else if (views_.at(host.index).follows_backoff) {
    limit = limit + std::max(plan.timing.ttl / 10, Duration::milliseconds(200)) * 3 / 2;
  }

  // A run that joins the queue after the release has missed the notification. It reads the result
  // at its turn, which takes up to a second for each waiter ahead.
  const auto turns = static_cast<std::int64_t>(views_.at(host.index).turns_before_attempt);
  limit = limit + Duration::seconds(turns);

  if (world_.schedule.now() > std::max(host.began(), facts.finished_at) + limit) {
    world_.checks.violate(Check::late_skip,
                          host_name(host.index) + " waited for a finished occurrence");
  }
}

}  // namespace redlock::sim
