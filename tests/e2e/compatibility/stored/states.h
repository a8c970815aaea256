// The states in which a program can leave a job, and the commands that lead to each. The fixtures
// and the differential tests both use them.
//
// A fixture is never recorded again, so a state must keep its name and its meaning. Add a state for
// anything new that a release stores, and its check to checks.h.
#pragma once

#include <map>
#include <string>

#include "e2e/compatibility/stored/site.h"
#include "e2e/once_job.h"
#include "support/servers/gateway.h"

namespace redlock::test::stored {

/// The format that this version writes; see src/store/README.md.
constexpr int kFormat = 4;

/// More IDs than the occurrence record keeps, so that the first are only in the archives.
constexpr int kManyIds = 70;
/// Is due at 02:00 on the second Saturday of a month, which cron syntax cannot state.
inline const std::string kCalendar = "Sat *-*-8..14 02:00";
inline const Args kRemind{"-q", "--history", "--overdue", "15m", "--remind", "12h"};

/// The command line of the scheduled job.
inline Args scheduled(const Site& site, const std::string& command, Args options = {}) {
  options.insert(options.end(), {"--schedule", site.schedule, "job", command});
  return options;
}

/// Whether this state needs a Redis Cluster.
inline bool is_in_cluster(const std::string& state) {
  return state.starts_with("cluster_");
}

/// The job succeeds, and an hour later it is paused.
inline void pause_after_success(Site& site, const std::string& duration) {
  site.run(scheduled(site, "true"));
  site.time.advance_to(kHour);
  site.run({"--pause", duration, "job"});
}

/// The server executes the release 200 s after the end of the command, as after an outage.
inline void release_late(Site& site) {
  const std::string script = R"(echo; until [ -e "$0" ]; do sleep 0.02; done)";
  Run& run = site.start(site.launch({"--ttl", "5m", "job", "sh", "-c", script, site.file("go")}));
  run.run_until([&run] { return !run.out().empty(); });

  site.time.advance_to(200);
  touch(site.file("go"));
  CHECK_EXIT(run.wait(), exit_with(0));
}

/// One run precedes the sharding of the database, and one follows it.
inline void use_both_history_keys(Site& site) {
  site.run({"job", "-c", "exit 3"}, 3);

  const Gateway sharded(site.server.port(), Gateway::use_last_hash_tag);
  site.url = sharded.url();
  site.run({"job", "-c", "exit 4"}, 4);
}

/// By name, the function that writes each state on an empty site.
inline const std::map<std::string, void (*)(Site&)> kStates{
    // Locks
    {"cooldown", [](Site& s) { s.run({"--once-per", "10h", "job", "true"}); }},
    {"held", [](Site& s) { s.hold({}); }},
    {"awaited",
     [](Site& s) {
       s.hold({});
       s.start(s.launch({"-w", "inf", "job", "true"})).run_until([&s] {
         return s.server.exists("{lock:job}:waiters");
       });
     }},
    {"held_by_break",
     [](Site& s) {
       s.hold({});
       start_break(s.launch({"--break", "--yes", "--note", "hung", "job"}));
     }},
    {"slot_held", [](Site& s) { s.hold({"--slots", "2"}); }},
    {"cluster_slot_held", [](Site& s) { s.hold({"--slots", "2"}); }},
    {"foreign_key", [](Site& s) { s.server.set(kJobKey, "another program"); }},
    {"empty_host_name",
     [](Site& s) {
       s.time.host = "";
       s.hold({});
     }},

    // Histories
    {"succeeded", [](Site& s) { s.run({"job", "true"}); }},
    {"slot_succeeded", [](Site& s) { s.run({"--slots", "2", "job", "true"}); }},
    {"failed", [](Site& s) { s.run({"job", "false"}, 1); }},
    {"recovered",
     [](Site& s) {
       s.run({"job", "false"}, 1);
       s.run({"job", "true"});
     }},
    {"broken",
     [](Site& s) {
       s.hold({});
       s.break_lock();
     }},
    {"trimmed_failure",
     [](Site& s) {
       s.run({"job", "false"}, 1);
       for (int i = 0; i < 21; ++i) s.run({"job", "true"});
     }},
    {"released_late", release_late},
    {"both_history_keys", use_both_history_keys},
    {"metrics_file", [](Site& s) { s.run({"--metrics-file", s.metrics_file(), "job", "true"}); }},

    // Occurrences
    {"scheduled_done", [](Site& s) { s.run(scheduled(s, "true")); }},
    {"scheduled_failed", [](Site& s) { s.run(scheduled(s, "false"), 1); }},
    {"scheduled_held", [](Site& s) { s.hold({"--schedule", s.schedule, "--note", "nightly"}); }},
    {"id_done", [](Site& s) { s.run({"--once-for", "v1", "job", "true"}); }},
    {"id_failed", [](Site& s) { s.run({"--once-for", "v1", "job", "false"}, 1); }},
    {"many_ids",
     [](Site& s) {
       for (int id = 0; id < kManyIds; ++id)
         s.run({"--once-for", std::to_string(id), "job", "true"});
     }},
    {"calendar", [](Site& s) { s.run({"--schedule", kCalendar, "job", "true"}); }},
    {"bracket_in_host_name",
     [](Site& s) {
       s.time.host = "web [2";
       s.run(scheduled(s, "true"));
     }},
    {"twin_names",
     [](Site& s) {
       // These names share their record. Whether the second run is refused depends on the format.
       s.run({"--prefix", "", "--once-for", "v1", "q", "--", "true"});
       s.launch({"--prefix", "", "--once-for", "v2", "{q}", "true"}).run();
     }},

    // Notices
    {"too_late",
     [](Site& s) {
       s.run(scheduled(s, "true"));
       s.time.advance_to(kDay + kHour);
       s.run(scheduled(s, "true", {"--max-delay", "1m"}), 75);
     }},
    {"reminded",
     [](Site& s) {
       s.run(scheduled(s, "false"), 1);
       s.time.advance_to(kHour);
       s.run(kRemind, 1);
     }},

    // Pauses
    {"paused", [](Site& s) { s.run({"--pause", "inf", "--note", "disk full", "job"}); }},
    {"paused_by_glob",
     [](Site& s) {
       s.run({"job", "true"});
       s.run({"--pause", "5h", "*"});
     }},
    {"paused_by_two_users",
     [](Site& s) {
       s.run({"job", "true"});
       for (const Args& pause : {Args{"--pause", "2h", "job"}, Args{"--pause", "5h", "*"}}) {
         CHECK_EXIT(s.launch(pause).env("SUDO_USER", "colleague").run(), exit_with(0));
         s.run(pause);
       }
     }},
    {"scheduled_paused", [](Site& s) { pause_after_success(s, "2d"); }},
    {"pause_expired",
     [](Site& s) {
       pause_after_success(s, "2d");
       s.time.advance_to(3 * kDay + kHour);
     }},
    {"pause_ended",
     [](Site& s) {
       pause_after_success(s, "inf");
       s.time.advance_to(2 * kDay + kHour);
       s.run({"--resume", "job"});
       s.time.advance_to(3 * kDay + kHour);
     }},
    {"refused_by_pause",
     [](Site& s) {
       pause_after_success(s, "25h");
       s.time.advance_to(kDay + 1);
       s.run(scheduled(s, "true"), 75);
       s.time.advance_to(kDay + 8 * kHour);
     }},
    {"acknowledged",
     [](Site& s) {
       s.run(scheduled(s, "false"), 1);
       s.time.advance_to(kHour);
       s.run({"--acknowledge", "job"});
       s.time.advance_to(2 * kHour);
     }},
    {"acknowledged_with_note",
     [](Site& s) {
       s.run(scheduled(s, "false"), 1);
       s.time.advance_to(kHour);
       s.run({"--acknowledge", "--note", "ticket 4711", "job"});
     }},
};

/// Writes `state` on the empty `site` as the host web2, and returns what is then stored.
inline Snapshot write_state(const std::string& state, Site& site) {
  site.time.host = "web2";
  kStates.at(state)(site);
  return site.snapshot();
}

}  // namespace redlock::test::stored
