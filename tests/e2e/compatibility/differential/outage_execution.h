// Executes one scenario with an outage. Both versions run at once, and see the same outage.
#pragma once

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <functional>
#include <list>
#include <optional>
#include <string>
#include <vector>

#include "e2e/compatibility/differential/host.h"
#include "e2e/compatibility/differential/server_link.h"
#include "e2e/compatibility/differential/verdict.h"
#include "support/processes/process.h"

namespace redlock::test::differential {

/// No method waits, so that many executions can share one thread and one set of servers.
class OutageExecution {
 public:
  /// Stores the jobs. `id` must be unique on these servers.
  OutageExecution(const Scenario& scenario, Quorum& quorum, StoredJobs& stored,
                  const std::string& id)
      : scenario_(scenario), outage_(scenario.outage.value()), quorum_(quorum), user_(id) {
    REQUIRE(scenario.steps.size() == 1);
    for (std::size_t i = 0; i < (scenario.servers == Servers::one ? 1U : 3U); ++i)
      links_.emplace_back(quorum[i], directory_.file(std::to_string(i)), user_);
    directory_.write("job",
                     "#!/bin/sh\n: > \"$JOB.ran\"\n"
                     "echo \"${REDLOCK_FENCE:+locked}\"\n"
                     "while [ -e hold ]; do sleep 0.2; done\n",
                     0755);
    for (const Version version : kBothVersions) {
      const std::string name = id + "-" + std::to_string(contenders_.size());
      contenders_.push_back({version, name});
      std::vector<Job> jobs = scenario.jobs;
      for (Job& job : jobs) job.name = name;
      for (const StoredKey& key : stored.keys_of(jobs))
        quorum.each(0, links_.size(), [&key](RedisServer& server) { key.store_on(server); });
    }
  }

  void start() {
    if (outage_.begin == Outage::Begin::before_step) cut();
    if (outage_.begin == Outage::Begin::in_command) directory_.write("hold", "");
    const Step step = with_current_times(scenario_.steps.front());
    for (Contender& contender : contenders_) contender.run.emplace(launch(step, contender).start());
    started_.emplace();
  }

  /// Notes the runs that have ended, and begins or ends the outage if that is due.
  void poll() {
    for (Contender& contender : contenders_) {
      if (contender.run && contender.run->ended()) observe(contender, current_end());
    }
    if (!since_outage_) return await_begin();
    const milliseconds elapsed = since_outage_->elapsed();
    if (is_cut_ && outage_.length != Outage::Length::permanent &&
        elapsed >= (outage_.length == Outage::Length::brief ? kBriefOutage : kLongOutage))
      restore();
    if (elapsed < kObservationTime) return;
    for (Contender& contender : contenders_) {
      if (contender.run) observe(contender, End::still_waiting);
    }
  }

  bool is_running() const {
    return std::ranges::any_of(contenders_, [](const Contender& c) { return c.run.has_value(); });
  }
  const Results& results() const { return results_; }

 private:
  struct Contender {
    Version version;
    /// Each version has a job of its own.
    std::string name;
    std::optional<Run> run = {};
  };

  static Step with_current_times(Step step) {
    using std::chrono::minutes;
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    const milliseconds delay = std::chrono::floor<milliseconds>(now % minutes(1));
    for (Setting& setting : step.settings) {
      if (setting.value == kDueNow) {
        setting.value = std::to_string(now / minutes(1) % 60) + " * * * *";
      } else if (setting.value == kEndsSoon) {
        setting.value = std::to_string(delay.count() + 4'000) + "ms";
      }
    }
    return step;
  }

  Launch launch(Step step, const Contender& contender) const {
    if (!step.name.empty()) step.name = contender.name;
    if (outage_.kind != Outage::Kind::no_password) {
      const bool is_wrong = outage_.kind == Outage::Kind::wrong_password;
      step.settings.push_back({"--user", is_wrong ? "default" : user_});
      step.settings.push_back({"--password", "any", Form::variable});
    }
    Words urls;
    for (const ServerLink& link : links_) urls.push_back(link.url());
    return Invocation(step, urls)
        .launch(contender.version, directory_, contender.name + ".conf")
        .env("JOB", contender.name);
  }

  /// The outage is timed from when all runs have reached it, so a slow start does not shorten it.
  void await_begin() {
    const auto is_ready = [this](const Contender& c) { return !c.run || has_reached_outage(c); };
    if (!std::ranges::all_of(contenders_, is_ready)) {
      if (started_->elapsed() > kWaitTimeout) FAIL(describe(scenario_), "the outage cannot begin");
      return;
    }
    if (!is_cut_) cut();
    since_outage_.emplace();
  }

  bool has_reached_outage(const Contender& contender) const {
    if (outage_.begin == Outage::Begin::in_command) return has_run(contender);
    if (outage_.begin == Outage::Begin::in_queue)
      return quorum_[0].exists("{lock:" + contender.name + "}:waiters");
    // A run first sleeps when it waits for a server.
    const auto stat = process_stat(contender.run->pid());
    return stat && stat->state == 'S';
  }

  bool has_run(const Contender& contender) const {
    return exists(directory_.file(contender.name + ".ran"));
  }

  void cut() {
    since_cut_.emplace();
    const std::size_t count = outage_.is_rejection() ? 0 : outage_.servers;
    for (std::size_t i = 0; i < count; ++i) links_.at(i).cut(outage_.kind);
    is_cut_ = true;
  }

  void restore() {
    if (outage_.begin == Outage::Begin::in_queue) {
      for (const Contender& contender : contenders_) {
        for (std::size_t i = 0; i < links_.size(); ++i) quorum_[i].del("lock:" + contender.name);
      }
    }
    for (ServerLink& link : links_) link.restore();
    std::filesystem::remove(directory_.file("hold"));
    is_cut_ = false;
    restored_after_ = since_cut_->elapsed();
  }

  bool is_prolonged() const {
    if (outage_.length != Outage::Length::brief || !since_cut_) return false;
    return restored_after_.value_or(since_cut_->elapsed()) >= kMinRetryTime;
  }

  End current_end() const {
    if (outage_.length == Outage::Length::brief) return End::after_return;
    if (!since_outage_) return End::at_once;
    if (!is_cut_) return End::after_return;
    const bool has_waited =
        outage_.length == Outage::Length::permanent && since_outage_->elapsed() >= kLongOutage;
    return has_waited ? End::after_waiting : End::at_once;
  }

  /// Kills the run if it is still waiting.
  void observe(Contender& contender, End end) {
    Observation& seen = results_[contender.version].emplace_back();
    seen.end = end;
    seen.was_outage_prolonged = is_prolonged();
    seen.status = end == End::still_waiting ? "none" : contender.run->wait().termination;
    seen.ran = has_run(contender);
    seen.output = lines_of(contender.run->out());
    seen.errors = lines_of(contender.run->err());
    contender.run.reset();
  }

  const Scenario scenario_;
  const Outage outage_;
  Quorum& quorum_;
  const std::string user_;
  TempDir directory_;
  std::vector<ServerLink> links_;
  std::list<Contender> contenders_;
  std::optional<Stopwatch> started_;
  std::optional<Stopwatch> since_outage_;
  std::optional<Stopwatch> since_cut_;
  std::optional<milliseconds> restored_after_;
  bool is_cut_ = false;
  Results results_;
};

/// Returns the results in the order of `scenarios`. They overlap, because they mostly wait.
inline std::vector<Results> execute_outages(const std::vector<Scenario>& scenarios) {
  // Each execution has two runs, and a process has 1,024 descriptors by default.
  constexpr std::ptrdiff_t kMaxRunning = 100;
  Quorum quorum(3, [](std::size_t) { return RedisServer::Options{.password = "secret"}; });
  StoredJobs stored;
  std::list<OutageExecution> executions;
  for (const Scenario& scenario : scenarios) {
    const std::string id = "job" + std::to_string(executions.size());
    executions.emplace_back(scenario, quorum, stored, id);
  }
  for (auto next = executions.begin();;) {
    const auto running =
        std::count_if(executions.begin(), next, std::mem_fn(&OutageExecution::is_running));
    if (next == executions.end() && running == 0) break;
    // Only one starts in each round, so that the runs do not compete for the processors.
    if (next != executions.end() && running < kMaxRunning) (next++)->start();
    sleep_for(milliseconds(40));
    for (auto each = executions.begin(); each != next; ++each) {
      if (each->is_running()) each->poll();
    }
  }
  std::vector<Results> results;
  results.reserve(executions.size());
  for (const OutageExecution& execution : executions) results.push_back(execution.results());
  return results;
}

}  // namespace redlock::test::differential
