// The input of the differential test: a state of the servers, and command lines to run on it.
#pragma once

#include <algorithm>
#include <ctime>
#include <optional>
#include <string>
#include <vector>

#include "e2e/compatibility/differential/outage.h"
#include "e2e/compatibility/previous_release.h"

namespace redlock::test::differential {

using Words = std::vector<std::string>;

/// How a setting is given: `--ttl 1m`, `--ttl=1m`, with a short name, as a variable or in a file.
enum class Form { argument, joined, alias, variable, file };

struct Setting {
  /// The long name, such as "--ttl".
  std::string option;
  /// nullopt for a flag.
  std::optional<std::string> value = {};
  Form form = Form::argument;
};

/// Programs that cannot be executed. Those in `venv` can after a deployment: see Scenario::holder.
inline const Words kFaultyPrograms{"./venv-job", "./venv-job", "venv/job", "./not-executable",
                                   "missing"};

/// One invocation. The programs that `command` can use are listed in host.h.
struct Step {
  std::vector<Setting> settings = {};
  /// NAME or GLOB; omitted if empty.
  std::string name = {};
  Words command = {};
  /// Other environment variables, as NAME=VALUE.
  Words environment = {};
  Form servers_form = Form::argument;

  /// True if a setting with one of these names satisfies `condition`.
  template <class Condition>
  bool has(const Words& options, Condition condition) const {
    return std::ranges::any_of(settings, [&](const Setting& setting) {
      return std::ranges::contains(options, setting.option) && condition(setting);
    });
  }
  bool has_any(const Words& options) const {
    return has(options, [](const Setting&) { return true; });
  }
  bool has(const std::string& option) const { return has_any({option}); }
  bool has_value(const std::string& option, const Words& values) const {
    return has({option}, [&](const Setting& s) { return std::ranges::contains(values, s.value); });
  }
  bool has_variable(const Words& options) const {
    return has(options, [](const Setting& setting) { return setting.form == Form::variable; });
  }
  bool is_run() const { return !command.empty(); }
};

/// What has happened to a job: the state with this name in stored/states.h.
enum class Past {
  succeeded,
  failed,
  recovered,
  cooldown,
  held,
  slot_held,
  foreign_key,
  scheduled_done,
  scheduled_failed,
  scheduled_held,
  id_done,
  id_failed,
  paused,
  paused_by_glob
};

inline std::string name_of(Past past) {
  constexpr const char* kNames[] = {
      "succeeded", "failed",      "recovered",      "cooldown",         "held",
      "slot_held", "foreign_key", "scheduled_done", "scheduled_failed", "scheduled_held",
      "id_done",   "id_failed",   "paused",         "paused_by_glob"};
  return kNames[static_cast<int>(past)];
}

struct Job {
  std::string name;
  Past past;
  /// Keys expire accordingly: a lock that was held days ago has left a run without a result.
  int days_ago = 0;

  bool was_held() const {
    return past == Past::held || past == Past::slot_held || past == Past::scheduled_held;
  }
  bool has_died() const { return was_held() && days_ago > 0; }
  bool may_block() const {
    if (past == Past::foreign_key || past == Past::paused) return true;
    return days_ago == 0 && (was_held() || past == Past::cooldown || past == Past::paused_by_glob);
  }
};

enum class Servers { one, down, three, one_of_three_down, two_of_three_down, one_of_three_empty };

inline std::string name_of(Servers servers) {
  constexpr const char* kNames[] = {
      "one", "down", "three", "one_of_three_down", "two_of_three_down", "one_of_three_empty"};
  return kNames[static_cast<int>(servers)];
}

struct Scenario {
  Servers servers = Servers::one;
  /// With an outage, `servers` is `one` or `three`, and the only step is a run.
  std::optional<Outage> outage = {};
  std::vector<Job> jobs = {};
  /// A run of the previous release that holds its lock until the first step waits for it, or has
  /// ended. It then installs the programs of a deployment.
  std::optional<Step> holder = {};
  /// Each step finds the servers as the previous step of the same version has left them.
  std::vector<Step> steps = {};

  const Job* job(const std::string& name) const {
    const auto found = std::ranges::find(jobs, name, &Job::name);
    return found == jobs.end() ? nullptr : &*found;
  }
};

/// The steps run in real time, so the schedules are chosen so that no occurrence begins during the
/// test.
inline std::tm schedule_time() {
  static const std::time_t kTime = std::time(nullptr) - std::time_t{3 * 60 + 20} * 60;
  std::tm fields{};
  ::gmtime_r(&kTime, &fields);
  return fields;
}
/// Was due 20 minutes before the test began.
inline std::string hourly_schedule() {
  return std::to_string(schedule_time().tm_min) + " * * * *";
}
/// In UTC, was due 3 hours and 20 minutes before the test began.
inline std::string daily_schedule() {
  const std::tm time = schedule_time();
  return std::to_string(time.tm_min) + " " + std::to_string(time.tm_hour) + " * * *";
}
/// The same times as a calendar expression.
inline std::string daily_calendar() {
  const std::tm time = schedule_time();
  return "*-*-* " + std::to_string(time.tm_hour) + ":" + std::to_string(time.tm_min);
}

}  // namespace redlock::test::differential
