#include "sim/simulator/mail.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "core/deadlines.h"
#include "core/incident.h"
#include "incident/finder.h"
#include "sim/simulator/world.h"

namespace redlock::sim {

struct Mailbox::Observer {
  explicit Observer(const Host& host) {
    config.lock.occurrence.id = host.command().occurrence;
    config.lock.slot_keys.resize(host.run()->lease().config().slots);
  }

  config::Config config;
  incident::Observations observed;
};

Mailbox::Mailbox(World& world)
    : world_(world), rng_(~world.plan.seed), observers_(world.plan.hosts) {}

Mailbox::~Mailbox() = default;

void Mailbox::on_run_start(const Host& host) {
  observers_[host.index] = std::make_unique<Observer>(host);
}

void Mailbox::on_effect(const Host& host, const core::RunEffect& effect) {
  observers_[host.index]->observed.on_effect(effect, kEpoch);

  const std::string& id = host.command().occurrence;
  if (const auto* granted = std::get_if<core::Granted>(&effect)) {
    if (granted->unfinished_run) print({Mail::Kind::unfinished, host.index, id});
  } else if (const auto* released = std::get_if<core::Released>(&effect)) {
    if (!released->recorded || released->loss || (!released->free && !released->found_key_missing))
      print({Mail::Kind::failure, host.index, id});
  }
}

void Mailbox::on_run_end(const Host& host, const core::Verdict& verdict) {
  const std::string& id = host.command().occurrence;
  if (!core::is_routine(verdict)) return print({Mail::Kind::failure, host.index, id});

  const Observer& observer = *observers_[host.index];
  const incident::Incidents incidents = incident::find_incidents(
      {observer.config, host.run()->lease(), observer.observed, verdict, host.local()});
  for (const incident::Incident& incident : incidents.all) {
    // ReportChecks demands no report for a job that has exited by itself. With that report, the
    // checks could not tell whether a dropped occurrence has been reported.
    if (incident.message.empty() || incident.notice.cause.starts_with("failed")) continue;
    const std::string& unfinished = incident.unfinished_run;
    const Mail::Kind kind = unfinished.empty() ? Mail::Kind::dropped : Mail::Kind::unfinished;
    const Notice notice{incidents.run, incident.notice.cause, incident.notice.subject,
                        incident.blocking_run};
    report_once(host, incidents.servers, notice, {kind, host.index, id}, unfinished);
  }
}

void Mailbox::report_once(const Host& host, const std::vector<std::size_t>& servers,
                          const Notice& notice, const Mail& mail,
                          const std::string& unfinished_run) {
  const Plan& plan = world_.plan;
  const auto reporters = std::make_shared<std::vector<std::optional<std::string>>>();
  Duration longest;
  for (const std::size_t i : servers) {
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
  world_.schedule.in(longest, [=, this, count = host.links.size()] {
    const auto has_quorum = [&](const std::optional<std::string>& reporter) {
      const auto votes = static_cast<std::size_t>(std::ranges::count(*reporters, reporter));
      return reporter && votes >= core::quorum_of(count);
    };
    if (std::ranges::none_of(*reporters, has_quorum)) undecided_.insert(notice.cause);
    if (core::select_reporter(notice.reporter, *reporters, count) == notice.reporter) print(mail);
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
