// What this version must make of each state in states.h, whichever release has written it. A check
// first reads the job, and then writes to it.
//
// Format 1 has no history, formats 1 and 2 have no occurrences or pauses, and format 3 has no
// schedules, archives or marks.
#pragma once

#include <doctest/doctest.h>

#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>

#include "e2e/compatibility/stored/states.h"
#include "support/program/phrases.h"
#include "support/runner/retry.h"
#include "support/runner/test_size.h"

namespace redlock::test::stored {

using Json = nlohmann::json;

inline const Args kBreak{"--break"};
inline const Args kMonitor{"-q", "--history", "--overdue", "15m"};
/// The scheduled times one and three days after VirtualTime::kStart.
constexpr const char* kSecondTime = "2030-01-08T02:30:00Z";
constexpr const char* kFourthTime = "2030-01-10T02:30:00Z";

inline Json history_of(const Site& site) {
  return site.json({"--history", "job"});
}

/// The value of `member` in each object of `array`.
inline Args values_of(const Json& array, const char* member) {
  Args values;
  for (const Json& object : array) values.push_back(object.at(member));
  return values;
}

/// The outcomes of the job's runs, the latest first.
inline Args outcomes_of(const Site& site) {
  return values_of(history_of(site).at("runs"), "outcome");
}

/// Whether a run with `options` starts its command. It must exit with `status`.
inline bool starts(const Site& site, Args options, int status = 0) {
  options.insert(options.end(), {"job", "echo", "ran"});
  return site.run(options, status).out == "ran\n";
}

/// The job is listed and keeps other runs out, until `remedy` is applied.
inline void check_blocked_until(const Site& site, const Args& remedy) {
  CHECK(values_of(site.json({"--list"}), "name") == Args{"job"});
  CHECK_REFUSED(site.launch({"job", "true"}).run());

  if (remedy == kBreak) {
    site.break_lock();
  } else {
    site.run(remedy);
  }
  CHECK(site.json({"--list"}).empty());
  CHECK(starts(site, {}));
}

/// The job is free, and its runs have these outcomes. A new run is added to them.
inline void check_history(const Site& site, int format, Args outcomes) {
  CHECK(site.json({"--status", "job"}).at("state") == "free");
  CHECK(site.json({"--list"}).empty());
  CHECK(values_of(site.json({"--history"}), "name") == Args{"job"});
  CHECK(outcomes_of(site) == (format == 1 ? Args{"unrecorded"} : outcomes));

  // With a slow clock, only the stored counter can make the fencing token rise.
  const long long counter = std::stoll(site.server.get(kJobFence).value());
  const ProcessResult next =
      site.launch({"job", "-c", "echo $REDLOCK_FENCE; exit 7"})
          .env("RR_AHEAD", std::to_string(site.time.offset_seconds() - kHour))
          .run();
  CHECK_EXIT(next, exit_with(7));
  CHECK_SAFETY(std::stoll(next.out) == counter + 1);

  if (format == 1) outcomes.clear();
  outcomes.insert(outcomes.begin(), "failure");
  outcomes.resize(std::min<std::size_t>(outcomes.size(), 20));
  CHECK(outcomes_of(site) == outcomes);
}

inline void check_held_by(const Site& site, const std::string& host) {
  CHECK(site.json({"--status", "job"}, 75).at("holder").at("host") == host);
  CHECK(values_of(history_of(site).at("runs"), "host") == Args{host});
  CHECK(outcomes_of(site) == Args{"running"});

  check_blocked_until(site, kBreak);
}

inline void check_one_of_two_slots_held(Site& site, int /*format*/) {
  // Without --slots, the program has to find the slots itself.
  CHECK(site.json({"--status", "job"}, 75).contains("slots"));
  CHECK(site.json({"--list"}).size() == 1);
  CHECK(outcomes_of(site) == Args{"running"});

  site.hold({"--slots", "2"});
  CHECK_REFUSED(site.launch({"--slots", "2", "job", "true"}).run());
  site.break_lock({"--slots", "2"});
}

/// The occurrence that `options` select stays done, until it is forgotten.
inline void check_done(const Site& site, const Args& options) {
  Args status{"--status", "job"};
  status.insert(status.begin(), options.begin(), options.end());
  CHECK(site.json(status).at("occurrence_state") == "done");
  CHECK_SAFETY(!starts(site, options));

  Args forget{"--forget", "--yes", "job"};
  forget.insert(forget.begin(), options.begin(), options.end());
  site.run(forget);
  CHECK(starts(site, options));
}

/// The occurrence that `option` and `value` select has used exactly one attempt.
inline void check_one_attempt_used(const Site& site, const char* option, const std::string& value) {
  CHECK(site.json({option, value, "--status", "job"}).at("attempts").size() == 1);
  CHECK_REFUSED(site.launch({option, value, "--attempts", "1", "job", "true"}).run());

  site.run({option, value, "--attempts", "2", "job", "false"}, 1);
  CHECK_REFUSED(site.launch({option, value, "--attempts", "2", "job", "true"}).run());
  CHECK(starts(site, {option, value, "--attempts", "3"}));
}

inline void check_many_ids(Site& site, int format) {
  const auto is_done = [&site](int id) {
    return !starts(site, {"--once-for", std::to_string(id)});
  };
  // Format 3 has kept only the last 64 IDs.
  const int oldest = format == 3 ? kManyIds - 64 : 0;
  const int added = full_or_quick(140, 2);

  for (int id = kManyIds; id < kManyIds + added; ++id) CHECK(!is_done(id));
  for (int id = oldest; id < kManyIds + added; id += full_or_quick(1, 16))
    CHECK_SAFETY(is_done(id));
  check_done(site, {"--once-for", std::to_string(oldest + 1)});
}

inline void check_both_history_keys(Site& site, int /*format*/) {
  const auto statuses = [&site] {
    std::string text;
    for (const Json& run : Json(history_of(site).at("runs"))) text += run.at("exit_status").dump();
    std::ranges::sort(text);
    return text;
  };
  CHECK(statuses() == "34");

  const Gateway sharded(site.server.port(), Gateway::use_last_hash_tag);
  const std::string direct = std::exchange(site.url, sharded.url());
  site.run({"job", "-c", "exit 5"}, 5);
  CHECK(statuses() == "345");
  site.url = direct;
}

inline void check_metrics_file(Site& site, int format) {
  const Args before = lines_of(read_file(site.metrics_file()));
  site.run({"--metrics-file", site.metrics_file(), "job", "true"});

  const std::string after = read_file(site.metrics_file());
  CHECK(contains(after, "\nredlock_run_runs_total{name=\"job\",outcome=\"success\"} 2\n"));

  // node_exporter drops a metric whose help text differs between two files. The texts are fixed
  // since format 2.
  if (format == 1) return;
  for (const std::string& line : before) {
    if (line.starts_with('#')) CHECK_MESSAGE(contains(after, line + "\n"), line);
  }
}

/// The pause lasts beyond the second and the third scheduled time, and excuses both.
inline void check_pause_excuses_its_times(Site& site, int /*format*/) {
  for (const std::int64_t time : {kDay, 2 * kDay}) {
    site.time.advance_to(time);
    CHECK_REFUSED(site.launch(scheduled(site, "true")).run());
    CHECK(history_of(site).at("due") == kFourthTime);
  }

  site.time.advance_to(3 * kDay - kHour);
  CHECK(history_of(site).at("due") == kFourthTime);
  site.run(kMonitor);

  // A pause whose key is deleted leaves no mark of its end, and excuses no later time.
  site.run({"--pause", "inf", "job"});
  site.server.command({"DEL", kJobKey, kJobPause});
  site.time.advance_to(3 * kDay + kHour);
  site.run(kMonitor, 1);
}

/// The second and the third scheduled time were paused, and the fourth was missed.
inline void check_past_pause(Site& site, int format) {
  CHECK(site.json({"--status", "job"}).at("state") == "free");
  if (format >= 4) {
    CHECK(history_of(site).at("due") == kFourthTime);
    site.run(kMonitor, 1);

    // A new pause is added to the stored one.
    site.run({"--pause", "1h", "*"});
    site.run({"--resume", "*"});
    CHECK(history_of(site).at("due") == kFourthTime);
  }

  CHECK(starts(site, {"--schedule", site.schedule}));
  site.run(kMonitor);
}

/// By the name of its state, the check of a site on which that state has been restored.
inline const std::map<std::string, void (*)(Site&, int format)> kChecks{
    // Locks
    {"cooldown",
     [](Site& s, int) {
       CHECK(s.json({"--status", "job"}, 75).at("holder").at("over") == true);
       s.time.advance_to(kHour);
       check_blocked_until(s, kBreak);
     }},
    {"held", [](Site& s, int) { check_held_by(s, "web2"); }},
    {"awaited",
     [](Site& s, int) {
       CHECK(s.json({"--status", "job"}, 75).at("waiting") == 1);
       Run& waiter = s.start(s.launch({"-w", "inf", "job", "true"}));
       waiter.run_until([&s] { return s.json({"--status", "job"}, 75).at("waiting") == 2; });
       s.break_lock();
       CHECK_EXIT(waiter.wait(), exit_with(0));
     }},
    {"held_by_break",
     [](Site& s, int) {
       CHECK(s.json({"--status", "job"}, 75).at("break").at("note") == "hung");
       CHECK(outcomes_of(s) == Args{"running"});
       CHECK(s.json({"--history", "job"}).at("runs").at(0).contains("broken_by"));
       check_blocked_until(s, kBreak);
     }},
    {"slot_held", check_one_of_two_slots_held},
    {"cluster_slot_held", check_one_of_two_slots_held},
    {"foreign_key", [](Site& s, int) { check_blocked_until(s, kBreak); }},
    {"empty_host_name", [](Site& s, int) { check_held_by(s, "unknown"); }},

    // Histories
    {"succeeded",
     [](Site& s, int format) {
       // A run without a history may have succeeded, so the answer is unknown.
       s.run({"--history", "job", "--within", "1h"}, format == 1 ? 69 : 0);
       check_history(s, format, {"success"});
     }},
    {"slot_succeeded",
     [](Site& s, int format) {
       const Args check{"--slots", "2", "--history", "job", "--within", "1h"};
       s.run(check, format == 1 ? 69 : 0);
       CHECK(starts(s, {"--slots", "2"}));
       s.run(check);
     }},
    {"failed", [](Site& s, int format) { check_history(s, format, {"failure"}); }},
    {"recovered", [](Site& s, int format) { check_history(s, format, {"success", "failure"}); }},
    {"broken",
     [](Site& s, int format) {
       if (format >= 4) CHECK(history_of(s).at("runs").at(0).at("broken_by") == "operator@web2");
       check_history(s, format, {format >= 3 ? "broken" : "unknown"});
     }},
    {"trimmed_failure",
     [](Site& s, int format) {
       s.run({"job", "true"});
       if (format >= 4) CHECK(history_of(s).at("last_failure").at("exit_status") == 1);
       if (format >= 2) check_history(s, format, Args(20, "success"));
     }},
    {"released_late",
     [](Site& s, int format) {
       const std::string started = history_of(s).at("runs").at(0).at("started");
       CHECK_MESSAGE(started.starts_with("2030-01-07T02:30:"), started);
       s.run({"job", "true"});
       CHECK(outcomes_of(s) == Args(format == 1 ? 1 : 2, "success"));
     }},
    {"both_history_keys", check_both_history_keys},
    {"metrics_file", check_metrics_file},

    // Occurrences
    {"scheduled_done",
     [](Site& s, int) {
       // If the start lacks its details, the skipped run supplies the schedule.
       CHECK_SAFETY(!starts(s, {"--schedule", s.schedule}));
       CHECK(history_of(s).at("due") == kSecondTime);
       check_done(s, {"--schedule", s.schedule});
     }},
    {"scheduled_failed",
     [](Site& s, int) {
       s.time.advance_to(kHour);
       CHECK_REFUSED(s.launch(scheduled(s, "true")).run());
       s.run(kMonitor, 1);
       check_one_attempt_used(s, "--schedule", s.schedule);
     }},
    {"scheduled_held",
     [](Site& s, int) {
       const Json status = s.json({"--schedule", s.schedule, "--status", "job"}, 75);
       CHECK(status.at("occurrence_state") == "running");
       CHECK(status.at("holder").at("note") == "nightly");
       check_held_by(s, "web2");
       check_one_attempt_used(s, "--schedule", s.schedule);
     }},
    {"id_done", [](Site& s, int) { check_done(s, {"--once-for", "v1"}); }},
    {"id_failed", [](Site& s, int) { check_one_attempt_used(s, "--once-for", "v1"); }},
    {"many_ids", check_many_ids},
    {"calendar",
     [](Site& s, int) {
       CHECK(history_of(s).at("due") == "2030-01-12T02:00:00Z");
       check_done(s, {"--schedule", kCalendar});
     }},
    {"bracket_in_host_name",
     [](Site& s, int) {
       CHECK(history_of(s).at("due") == kSecondTime);
       check_done(s, {"--schedule", s.schedule});
     }},
    {"twin_names",
     [](Site& s, int) {
       CHECK_SAFETY(s.run({"--prefix", "", "--once-for", "v1", "q", "--", "echo", "ran"}).out ==
                    "");
       s.run({"--prefix", "", "--once-for", "v3", "{q}", "true"}, 78);
       CHECK(s.run({"--prefix", "", "--once-for", "v3", "q", "--", "echo", "ran"}).out == "ran\n");
       s.run({"--prefix", "", "--forget", "--yes", "q"});
     }},

    // Notices
    {"too_late",
     [](Site& s, int) {
       CHECK(values_of(history_of(s).at("skipped"), "reason") == Args{"too_late"});
       CHECK(s.run(scheduled(s, "true", {"-q", "--max-delay", "1m"}), 75).err == "");
       CHECK(starts(s, {"--schedule", s.schedule}));
     }},
    {"reminded",
     [](Site& s, int) {
       s.time.advance_to(2 * kHour);
       const ProcessResult early = s.run(kRemind, 1);
       CHECK(early.out + early.err == "");
       s.time.advance_to(14 * kHour);
       CHECK(s.run(kRemind, 1).out.starts_with("job: " + phrase::kOverdueBy));
     }},

    // Pauses
    {"paused",
     [](Site& s, int) {
       const auto note = [&s] { return s.json({"--status", "job"}, 75).at("pause").at("note"); };
       // Each of the two keys is enough.
       const Snapshot both = s.snapshot();
       for (const std::string& lost : {kJobKey, kJobPause}) {
         CAPTURE(lost);
         s.server.del(lost);
         CHECK(note() == "disk full");
         check_blocked_until(s, {"--resume", "job"});
         s.restore(both);
       }
       check_blocked_until(s, {"--resume", "job"});
     }},
    {"paused_by_glob",
     [](Site& s, int) {
       CHECK(s.json({"--status", "job"}, 75).at("state") == "paused");
       check_blocked_until(s, {"--resume", "*"});
     }},
    {"paused_by_two_users",
     [](Site& s, int) {
       const auto users = [&s] {
         return values_of(s.json({"--status", "job"}, 75).at("pauses"), "user");
       };
       CHECK(users() == Args{"operator", "colleague", "operator", "colleague"});
       s.run({"--resume", "job"});
       CHECK(users() == Args{"colleague", "colleague"});
       check_blocked_until(s, {"--resume", "--yes", "job"});
     }},
    {"scheduled_paused", check_pause_excuses_its_times},
    {"pause_expired", check_past_pause},
    {"pause_ended", check_past_pause},
    {"refused_by_pause",
     [](Site& s, int) {
       const Json skipped = history_of(s).at("skipped_by_pause").at(0);
       CHECK(skipped.at("first") == kSecondTime);
       CHECK(skipped.at("paused_by").at("user") == "operator");
       s.run(kMonitor);
     }},
    {"acknowledged",
     [](Site& s, int) {
       CHECK(outcomes_of(s) == Args{"failure"});
       // Releases before 3.0.0 have not stored the user.
       const std::string record = s.server.get("{lock:job}:once{lock:job}:fence").value();
       const std::string user = contains(record, "operator") ? "operator" : "an unknown user";
       CHECK(contains(s.run({"--status", "job"}).out, " by " + user));
       s.run(kMonitor);
       s.time.advance_to(kDay);
       s.run(scheduled(s, "false"), 1);
       s.time.advance_to(kDay + kHour);
       s.run(kMonitor, 1);
     }},
    {"acknowledged_with_note",
     [](Site& s, int) {
       const Json acknowledgment = history_of(s).at("acknowledgment");
       CHECK(acknowledgment.at("user") == "operator");
       CHECK(acknowledgment.at("note") == "ticket 4711");
       s.run(kMonitor);
     }},
};

/// Checks `state`, which has been restored on `site`, and then that the job can be forgotten.
inline void check_state(const std::string& state, Site& site, int format) {
  kChecks.at(state)(site, format);

  site.run({"--forget", "--yes", "job"});
  CHECK(site.json({"--history"}).empty());
}

}  // namespace redlock::test::stored
