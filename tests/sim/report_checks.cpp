#include "sim/report_checks.h"

#include <algorithm>

#include "core/incident.h"
#include "core/validity.h"
#include "sim/world.h"

namespace redlock::sim {

void ReportChecks::on_job_start(const Host& host) {
  facts_[host.command().occurrence].started = true;
}

void ReportChecks::on_job_end(const Host& host, core::CommandStatus status) {
  if (!status.signalled) facts_[host.command().occurrence].routine = true;
}

void ReportChecks::on_run_end(const Host& host, const core::Verdict& verdict) {
  Facts& facts = facts_[host.command().occurrence];
  facts.started = true;
  const core::Lease& lease = host.run()->lease();
  if (core::is_dropped(lease, verdict) && lease.last_held())
    facts.blockers.insert(cause_of_drop(lease));
  if (verdict.ending != core::Ending::paused) return;
  ++world_.counts.paused;
  facts.routine = true;
  if (!was_paused_on_quorum(host))
    world_.checks.violate(Check::false_paused, host_name(host.index) + " reports a minority");
}

/// The servers need not have had the pause at the same time, because a run cannot know that.
bool ReportChecks::was_paused_on_quorum(const Host& host) const {
  const auto paused = std::ranges::count_if(
      world_.nodes, [&host](const auto& node) { return node->paused_until() >= host.began(); });
  return static_cast<std::size_t>(paused) >= core::quorum_of(world_.nodes.size());
}

void ReportChecks::on_runner_killed(const Host& host) {
  TimePoint& began = facts_[host.command().occurrence].killed_run_began;
  began = std::min(began, host.began());
}

void ReportChecks::on_data_loss() {
  data_lost_at_ = world_.schedule.now();
}

bool ReportChecks::explains(const Mail& mail, const std::string& id, const Facts& facts) {
  if (mail.occurrence == id && mail.kind != Mail::Kind::unfinished) return true;
  // Exemption: one report covers all occurrences that the same holder blocks.
  if (mail.kind == Mail::Kind::dropped) return facts.blockers.contains(mail.cause);
  // Exemption: of several dead holders in a row, only the last is named.
  return mail.kind == Mail::Kind::unfinished && mail.printed >= facts.killed_run_began;
}

void ReportChecks::check_all_reported() {
  for (const auto& [id, facts] : facts_) {
    if (id.empty() || !facts.started || facts.routine) continue;
    // Exemption: the only evidence of a dead holder is on the servers.
    if (data_lost_at_ >= facts.killed_run_began) continue;
    const auto matches = [&id = id, &facts = facts](const Mail& mail) {
      return explains(mail, id, facts);
    };
    if (std::ranges::none_of(world_.mail.all(), matches))
      world_.checks.violate(Check::unreported, "no host reports occurrence " + id);
  }
}

}  // namespace redlock::sim
