#include "sim/simulator/checks/report_checks.h"

#include <algorithm>

#include "core/deadlines.h"
#include "core/incident.h"
#include "sim/simulator/world.h"

namespace redlock::sim {

void ReportChecks::on_job_start(const Host& host) {
  Facts& facts = facts_[host.command().occurrence];
  facts.started = true;
  facts.jobs.insert(host.run_id());
}

void ReportChecks::on_job_complete(const Host& host) {
  facts_[host.command().occurrence].excused = true;
}

void ReportChecks::on_run_end(const Host& host, const core::Verdict& verdict) {
  Facts& facts = facts_[host.command().occurrence];
  facts.started = true;
  const core::Lease& lease = host.run()->lease();
  const bool is_blocked = core::is_dropped(lease, verdict);
  facts.is_skipped |= is_blocked || verdict.ending == core::Ending::late;
  if (verdict.ending != core::Ending::paused) return;
  ++world_.counts.paused;
  facts.excused = true;
  if (!was_paused_on_quorum(host))
    world_.checks.violate(Check::false_paused, host_name(host.index) + " reports a minority");
}

/// The servers need not have had the pause at the same time, because a run cannot know that.
bool ReportChecks::was_paused_on_quorum(const Host& host) const {
  const auto paused = std::ranges::count_if(world_.servers, [&host](const auto& server) {
    return server->paused_until() >= host.began();
  });
  return static_cast<std::size_t>(paused) >= core::quorum_of(world_.servers.size());
}

void ReportChecks::on_runner_killed(const Host& host) {
  Facts& facts = facts_[host.command().occurrence];
  facts.killed_run_began = std::min(facts.killed_run_began, host.began());
  if (facts.jobs.contains(host.run_id())) {
    facts.killed_jobs.emplace(host.run_id(), host.attempt_began());
    // Exemption: a run prints its own failure after the release, and others find a recorded result.
    facts.excused |= host.run()->supervision().state() == core::Supervision::State::releasing;
    return;
  }
  facts.killed_before_job.insert(run_name(host.run_id()));
}

/// Exemption: other runs rely on a recorded start. If its runner is killed before COMMAND starts,
/// it may have rolled back its keys and its history entries.
bool ReportChecks::has_abandoned_start(const std::string& id, const Facts& facts) const {
  return std::ranges::any_of(world_.servers, [&](const auto& server) {
    return std::ranges::any_of(server->record().starts_of(id), [&facts](const core::Start& start) {
      return facts.killed_before_job.contains(start.run);
    });
  });
}

void ReportChecks::on_granted(const Host& host) {
  granted_at_[host.run_id()] = world_.schedule.now();
}

void ReportChecks::on_release(Server& server, const Message& message) {
  const auto granted = granted_at_.find(message.run);
  if (!message.request.end || granted == granted_at_.end()) return;
  const TimePoint now = world_.schedule.now();
  const TimePoint due =
      granted->second + message.request.end->took + world_.plan.timing.node_timeout / 2;
  if (now > due || !server.holds(message.run, message.request.attempt))
    late_ends_.emplace(now, granted->second);
}

/// Exemption: a server reports only the last updated entry of its history. The late end of an
/// earlier run can therefore hide a dead holder.
bool ReportChecks::is_hidden(const Facts& facts) const {
  return std::ranges::any_of(facts.killed_jobs, [this](const auto& job) {
    return std::any_of(late_ends_.lower_bound(job.second), late_ends_.end(),
                       [&](const auto& end) { return end.second < granted_at_.at(job.first); });
  });
}

void ReportChecks::on_data_loss() {
  data_lost_at_ = world_.schedule.now();
}

bool ReportChecks::explains(const Mail& mail, const std::string& id, const Facts& facts) {
  if (mail.occurrence == id && mail.kind != Mail::Kind::unfinished) return true;
  // Exemption: one report covers all skipped occurrences of a quiet period.
  if (mail.kind == Mail::Kind::dropped) return facts.is_skipped;
  // Exemption: of several dead holders in a row, only the last is named.
  return mail.kind == Mail::Kind::unfinished && mail.printed >= facts.killed_run_began;
}

void ReportChecks::check_all_reported() {
  for (const auto& entry : facts_) {
    const std::string& id = entry.first;
    const Facts& facts = entry.second;
    if (id.empty() || !facts.started || facts.excused) continue;
    if (is_hidden(facts) || has_abandoned_start(id, facts)) continue;
    // Exemption: without a quorum for one reporter, a run defers to the smallest that is named. If
    // the servers have different notices, that run may itself have deferred to another.
    if (facts.is_skipped && world_.mail.was_undecided(kSkipCause)) continue;
    // Exemption: the only evidence of a dead holder is on the servers.
    if (data_lost_at_ >= facts.killed_run_began) continue;
    const auto matches = [&](const Mail& mail) { return explains(mail, id, facts); };
    if (std::ranges::none_of(world_.mail.all(), matches))
      world_.checks.violate(Check::unreported, "no host reports occurrence " + id);
  }
}

}  // namespace redlock::sim
