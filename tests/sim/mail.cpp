#include "sim/mail.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "core/deadlines.h"
#include "core/incident.h"
#include "sim/world.h"

namespace redlock::sim {

Mailbox::Mailbox(World& world)
    : world_(world), rng_(~world.plan.seed), granted_run_(world.plan.hosts) {}

void Mailbox::on_effect(const Host& host, const core::RunEffect& effect) {
  const std::string& id = host.command().occurrence;
  if (const auto* granted = std::get_if<core::Granted>(&effect)) {
    granted_run_[host.index] = host.run_id();
    if (granted->unfinished_run) print({Mail::Kind::unfinished, host.index, id});
  } else if (const auto* released = std::get_if<core::Released>(&effect)) {
    if (!released->recorded || released->loss || (!released->free && !released->found_key_missing))
      print({Mail::Kind::failure, host.index, id});
  }
}

void Mailbox::on_run_end(const Host& host, const core::Verdict& verdict) {
  const core::Lease& lease = host.run()->lease();
  const std::string& id = host.command().occurrence;
  if (!core::is_routine(verdict)) return print({Mail::Kind::failure, host.index, id});
  if (id.empty()) return;
  const std::string run = run_name(host.run_id());
  if (core::is_dropped(lease, verdict)) {
    const std::string& holder = lease.last_held().value().holder.id;
    report_once(host, {run, kSkipCause, id, holder}, {Mail::Kind::dropped, host.index, id}, "");
  }
  if (verdict.ending == core::Ending::late)
    report_once(host, {run, kSkipCause, id}, {Mail::Kind::dropped, host.index, id}, "");
  const bool skipped = verdict.ending == core::Ending::late ||
                       verdict.ending == core::Ending::already_done ||
                       verdict.ending == core::Ending::exhausted;
  std::string unfinished;
  if (const std::optional<core::Start> last = core::unfinished_last_attempt(lease, verdict)) {
    unfinished = last->run;
  } else if (const std::optional<core::PastRun> previous = lease.unfinished_run();
             previous && skipped && granted_run_[host.index] != host.run_id()) {
    unfinished = previous->id;
  } else {
    return;
  }
  const std::string cause = "unfinished:" + unfinished;
  report_once(host, {run, cause, cause}, {Mail::Kind::unfinished, host.index, id}, unfinished);
}

void Mailbox::report_once(const Host& host, const Notice& notice, const Mail& mail,
                          const std::string& unfinished_run) {
  const core::Lease& lease = host.run()->lease();
  const Plan& plan = world_.plan;
  const auto reporters = std::make_shared<std::vector<std::optional<std::string>>>();
  Duration longest;
  for (std::size_t i = 0; i < host.links.size(); ++i) {
    // As in report::IncidentFinder::find().
    const TimePoint awaited = lease.report(ServerIndex(i)).awaiting_since;
    if (awaited + plan.timing.node_timeout <= host.local()) continue;
    const Duration delay = rng_.up_to(plan.max_connect_time + plan.max_delay);
    longest = std::max(longest, delay);
    world_.schedule.in(delay, [=, this, &link = *host.links[i]] {
      Server& server = *world_.servers[link.server()];
      const bool replies = link.last_fault() <= world_.schedule.now();
      // A request without a reply may have been executed.
      if (!replies && (!server.running() || rng_.one_in(2))) return reporters->push_back({});
      const std::string reporter = server.add_notice(notice, mail.occurrence);
      server.history().record_unknown(unfinished_run);
      reporters->push_back(replies ? std::optional(reporter) : std::nullopt);
    });
  }
  world_.schedule.in(longest, [=, this, servers = host.links.size()] {
    const auto has_quorum = [&](const std::optional<std::string>& reporter) {
      const auto votes = static_cast<std::size_t>(std::ranges::count(*reporters, reporter));
      return reporter && votes >= core::quorum_of(servers);
    };
    if (std::ranges::none_of(*reporters, has_quorum)) undecided_.insert(notice.cause);
    if (core::select_reporter(notice.reporter, *reporters, servers) == notice.reporter) print(mail);
  });
}

void Mailbox::print(Mail mail) {
  static constexpr const char* kEvents[] = {"reports a failure", "reports a dropped occurrence",
                                            "reports an unfinished run"};
  world_.record(mail.host, kEvents[static_cast<int>(mail.kind)]);
  mail.printed = world_.schedule.now();
  mails_.push_back(std::move(mail));
}

}  // namespace redlock::sim
