// Generates random scenarios. After a release, add its new options here.
#pragma once

#include <cstdint>
#include <random>
#include <string>
#include <vector>

#include "e2e/compatibility/differential/scenario.h"

namespace redlock::test::differential {

struct Option {
  const char* name;
  /// Empty for a flag.
  Words values = {};
};

class Generator {
 public:
  explicit Generator(std::uint64_t seed) : random_(seed) {}

  Scenario next() {
    Scenario scenario{.servers = servers()};
    const std::string name = chance(35) ? pick(kWildcardNames) : pick(kPlainNames);
    const bool has_holder = scenario.servers == Servers::one && chance(12);
    if (has_holder) scenario.holder = holder(name);
    if (chance(80)) scenario.jobs.push_back(job(name, has_holder));
    for (int others = pick({0, 1, 2, 3}); others > 0; --others) {
      const std::string other = pick(kPlainNames);
      if (other != name && scenario.job(other) == nullptr)
        scenario.jobs.push_back(job(other, false));
    }

    Step first = has_holder || chance(50) ? run(name, has_holder) : action(name);
    const bool only_reads =
        first.has_any({"--status", "--list", "--history", "--check"}) && !first.has("--remind");
    // Without a quorum, it is a race whether a holder is noticed before --on-error applies.
    if (scenario.servers == Servers::two_of_three_down && first.has("--on-error"))
      scenario.jobs.clear();
    add_step(scenario, first);
    // A step can end before its last request has reached a minority of the servers, so the state
    // that it leaves is deterministic only with one server.
    if (scenario.servers != Servers::one || only_reads) return scenario;
    // The same applies to the random slot that a run retains.
    if (first.has("--slots") && first.has_any({"--min-hold", "--once-per"})) return scenario;
    // The next step shows what the first one has stored.
    if (!has_holder && chance(15)) {
      add_step(scenario, first);
    } else if (chance(70)) {
      add_step(scenario, chance(25) ? run(name, false) : inspection(name));
    }
    return scenario;
  }

 private:
  inline static const Words kPlainNames{"job", "reports", "report1", "db/backup", "a b", "größe"};
  inline static const Words kWildcardNames{"report?", "report?",   "report*",
                                           "*",       "r[e]ports", "j\\*"};
  inline static const Words kGlobs{"*", "rep*", "report?", "[jr]*", "none*"};
  /// Also "", which a template produces from an unset variable.
  inline static const Words kInvalidValues{"", "", " ", "x", "-1", "0", "1e3", "99999999999"};

  inline static const std::vector<Option> kRunOptions{
      {"--ttl", {"40", "1m", "1h30m", "45000ms", "60.5", "1d"}},
      {"--ttl", {"auto"}},
      {"--slots", {"1", "2", "3"}},
      {"--min-hold", {"0", "2h"}},
      {"--once-per", {"10h", "1d"}},
      {"--on-error", {"fail", "skip", "run"}},
      {"--on-lost", {"stop", "retake", "warn"}},
      {"--nonblock"},
      {"--wait", {"0", "0.3"}},
      {"--conflict-exit-code", {"0", "1", "9", "255"}},
      {"--max-run", {"0", "1h", "inf"}},
      {"--signal", {"TERM", "SIGINT", "hup", "9"}},
      {"--kill-after", {"0", "2", "1h"}},
      {"--kill-margin", {"1s"}},
      {"--leftover", {"wait", "kill", "release"}},
      {"--pgrp", {"auto", "share", "own"}},
      {"--notify", {"self", "child", "off"}},
      {"--wait-replicas", {"0"}},
      {"--exclusive"},
      {"--close"},
      {"--verbose"},
      {"--json"},
      {"--forward", {"all", "main"}},
      {"--note", {"deploy 7", "https://ci:secret@host/1"}}};
  inline static const std::vector<Option> kCommonOptions{{"--prefix", {"lock:", "other:", ""}},
                                                         {"--slots", {"2"}},
                                                         {"--conflict-exit-code", {"0", "9"}},
                                                         {"--node-timeout", {"3s"}},
                                                         {"--insecure"},
                                                         {"--connect-timeout", {"0.5"}}};
  /// Variables that are mistyped, or whose options belong on the command line.
  inline static const std::vector<Setting> kStrayVariables{
      {"--max-delay", "300"}, {"--max-delay", "1h"}, {"--overdue", "15m"}, {"--attempts", "2"},
      {"--once-for", "v1"},   {"--within", "1h"},    {"--timeout", "5"},   {"--tll", "1m"}};

  // The distributions of <random> differ between libraries, and a seed must be portable.
  bool chance(unsigned percent) { return random_() % 100 < percent; }
  template <class T>
  T pick(const std::vector<T>& items) {
    return items[random_() % items.size()];
  }
  template <class T>
  T pick(std::initializer_list<T> items) {
    return pick(std::vector<T>(items));
  }

  static void add_step(Scenario& scenario, Step step) {
    // These would wait five minutes for a server. previous_release_outage_test.cpp covers waits.
    const bool lacks_quorum =
        scenario.servers == Servers::down || scenario.servers == Servers::two_of_three_down;
    const bool lacks_server = lacks_quorum || scenario.servers == Servers::one_of_three_down;
    const bool waits =
        (lacks_quorum && step.has("--schedule")) || (lacks_server && step.has("--remind"));
    if (waits && !step.has("--connect-timeout"))
      step.settings.push_back({"--connect-timeout", "1"});

    // A run reports a dead holder only if it gets the same slot, which is random.
    if (step.is_run() && step.has("--slots") && step.has_any({"--quiet", "--result-file"})) {
      std::erase_if(scenario.jobs, [&step](const Job& job) {
        return job.name == step.name && job.past == Past::slot_held && job.has_died();
      });
    }
    scenario.steps.push_back(step);
  }

  Servers servers() {
    // These are rare, because a run retries a refused connection for a second.
    if (chance(4)) return pick({Servers::down, Servers::down, Servers::two_of_three_down});
    if (chance(86)) return Servers::one;
    return pick({Servers::three, Servers::one_of_three_down, Servers::one_of_three_empty});
  }

  Job job(const std::string& name, bool must_be_free) {
    std::vector<Past> pasts{Past::succeeded, Past::succeeded, Past::failed, Past::recovered};
    if (!must_be_free) {
      pasts.insert(pasts.end(),
                   {Past::cooldown, Past::held, Past::slot_held, Past::foreign_key,
                    Past::scheduled_done, Past::scheduled_failed, Past::scheduled_held,
                    Past::id_done, Past::id_failed, Past::paused, Past::paused_by_glob});
    }
    // A history expires after 90 days.
    return {name, pick(pasts), pick({0, 0, 0, 3, 100, 100})};
  }

  Step holder(const std::string& name) {
    Step step{.name = name, .command = {"-c", chance(70) ? "echo; cat" : "echo; cat; exit 4"}};
    if (chance(30)) step.settings.push_back(occurrence());
    return step;
  }

  Step run(const std::string& name, bool waits) {
    Step step{.name = name};
    add_options(step, kRunOptions, pick({0, 1, 1, 2, 3}));
    if (chance(45)) {
      const bool is_timer = chance(30);
      step.settings.push_back(is_timer ? Setting{"--schedule", daily_calendar()} : occurrence());
      if (chance(30)) step.settings.push_back({"--attempts", pick({"1", "2", "inf"})});
      if (step.has("--schedule") && chance(40))
        step.settings.push_back({"--max-delay", pick({"10m", "1d", "inf"})});
    }
    if (chance(25)) step.settings.push_back({"--result-file", "result.json", form()});
    if (chance(15)) step.settings.push_back({"--metrics-file", "metrics.prom", form()});
    add_common(step, 60);
    if (waits) step.settings.push_back({"--wait", pick({"15", "inf"}), Form::alias});

    if (chance(waits ? 45 : 18)) {
      step.command = {pick(kFaultyPrograms)};
    } else if (chance(2)) {
      step.settings.push_back({"--max-run", "0.5"});
      step.command = {"./job", "exec sleep 15"};
    } else {
      // With another key, the nested run would store its pid, which the test does not know.
      const std::string nested =
          step.has_any({"--slots", "--prefix"}) ? "" : "$NESTED \"$REDLOCK_NAME\" echo nested";
      const std::string end =
          pick(Words{"", "", "", "exit 1", "exit 75", "exit 127", "kill $$", "kill -PIPE $$",
                     "kill -PIPE $$", "echo -q --json", nested});
      step.command = pick<Words>({{"./job", end},
                                  {"./job", end},
                                  {"./no-shebang", end},
                                  {"sh", "job", end},
                                  {"-c", "./job; " + end}});
    }
    if (step.command[0] != "-c" && chance(40)) step.command.insert(step.command.begin(), "--");
    return step;
  }

  Step inspection(const std::string& name) {
    Step step{.name = name};
    if (chance(60)) {
      step.settings.push_back({"--history"});
      if (chance(45)) step.name = chance(60) ? "" : pick(kGlobs);
      if (chance(40)) step.settings.push_back({"--within", pick({"1h", "7d", "365d"})});
      if (chance(35)) step.settings.push_back({"--overdue", pick({"15m", "5d"})});
      if (step.has_any({"--within", "--overdue"}) && chance(50))
        step.settings.push_back({"--remind", pick({"12h", "7d"})});
      if (chance(10)) step.settings.push_back({"--metrics-file", "metrics.prom", form()});
    } else if (chance(70)) {
      step.settings.push_back({"--status"});
      if (chance(25)) step.settings.push_back(occurrence());
    } else {
      step.settings.push_back({"--list"});
      step.name = chance(60) ? "" : pick(kGlobs);
    }
    add_output(step);
    return step;
  }

  Step action(const std::string& name) {
    if (chance(35)) return inspection(name);
    Step step{.name = name};
    if (chance(8)) {
      step = {.settings = {{pick({"--check", "--check", "--check", "--version"})}}};
    } else if (chance(15)) {
      step.settings.push_back({"--break"});
    } else if (chance(20)) {
      step.settings.push_back({"--forget"});
      if (chance(50)) step.settings.push_back(occurrence());
    } else if (chance(25)) {
      step.settings.push_back({"--resume"});
    } else if (chance(30)) {
      step.settings.push_back({"--acknowledge"});
    } else {
      step.settings.push_back({"--pause", pick({"1h", "1d", "inf"})});
      if (chance(30)) step.settings.push_back({"--note", "upgrade", form()});
    }
    if (step.has_any({"--break", "--forget"}) && chance(90)) step.settings.push_back({"--yes"});
    add_output(step);
    return step;
  }

  Setting occurrence() {
    if (chance(40)) return {"--once-for", pick({"v1", "v1", "v2"})};
    return {"--schedule", chance(75) ? daily_schedule() : hourly_schedule()};
  }

  Form form() {
    return pick({Form::argument, Form::joined, Form::alias, Form::variable, Form::file});
  }

  void add_options(Step& step, const std::vector<Option>& options, int count) {
    for (; count > 0; --count) {
      const Option option = pick(options);
      Setting setting{option.name, {}, form()};
      if (!option.values.empty()) setting.value = pick(option.values);
      // A large value is valid for these options, and would make a blocked step wait.
      const bool delays = setting.option == "--wait" || setting.option == "--connect-timeout";
      if (setting.value && !delays && chance(6)) setting.value = pick(kInvalidValues);
      step.settings.push_back(setting);
    }
  }

  void add_output(Step& step) {
    if (chance(45)) step.settings.push_back({"--json", {}, form()});
    add_common(step, 25);
  }

  void add_common(Step& step, unsigned quiet_percent) {
    step.servers_form = form();
    if (chance(quiet_percent)) step.settings.push_back({"--quiet", {}, form()});
    if (chance(15)) add_options(step, kCommonOptions, 1);
    if (chance(12)) {
      step.settings.push_back(pick(kStrayVariables));
      step.settings.back().form = Form::variable;
    }
    if (chance(10)) step.environment.push_back(pick({"TZ=JST-9", "SHELL=/bin/bash", "NO_COLOR=1"}));
    if (!chance(8)) return;
    step.settings.push_back({"--user", "app", form()});
    step.settings.push_back(pick<Setting>({{"--password", "secret", Form::variable},
                                           {"--password", "wrong", Form::variable},
                                           {"--password-file", "password", Form::file},
                                           {"--password-file", "missing"},
                                           {"--password-command", "echo secret"},
                                           {"--password-command", "false"}}));
  }

  std::mt19937_64 random_;
};

}  // namespace redlock::test::differential
