// The validated settings of one invocation, independent of where they were given.
#pragma once

#include <csignal>
#include <cstdint>
#include <cstdlib>
#include <optional>
#include <string>
#include <vector>

#include "base/log.h"
#include "base/strong.h"
#include "base/time.h"
#include "base/wall_time.h"
#include "config/exit_code.h"
#include "core/stop_sequence.h"
#include "core/timing_limits.h"
#include "core/wait_limits.h"
#include "redis/server_config.h"
#include "schedule/day_fields.h"
#include "store/occurrences.h"

namespace redlock::config {

/// The process group of COMMAND (--pgrp).
enum class Group {
  automatic,  ///< `share` if there is a terminal, otherwise `own`
  share,      ///< the runner's, so that job control and ^C reach COMMAND
  own,
};

/// Which processes receive a forwarded TERM, INT or QUIT (--forward).
enum class Forward { all, main };

/// Which process notifies the service manager (--notify).
enum class Notify { self, child, off };

/// The policy when the servers are unreachable or deny access (--on-error).
enum class OnError {
  fail,
  skip,  ///< exit as if the lock were held
  run,   ///< run COMMAND without a lock, unless the ACL denies a key
};

/// The policy when the lease is lost (--on-lost).
enum class OnLost {
  stop,
  retake,  ///< continue if the key has only disappeared and can be reacquired
  warn,    ///< continue, even if another copy is running
};

enum class Action {
  run,
  status,
  list,
  history,
  break_lock,
  check,
  pause,
  resume,
  acknowledge,
  forget
};

/// The unit of work that is to succeed only once (--once-for, --schedule).
struct OccurrenceConfig {
  /// The occurrence's ID; empty if there is no occurrence. Not sanitized.
  std::string id;
  /// The value of --attempts; 0 means no limit.
  std::uint32_t max_starts = 0;
  /// --max-delay, counted from `details.due`. Infinite without --schedule.
  Duration max_delay = Duration::infinite();
  /// The schedule and the times of the occurrence; set only by --schedule.
  core::StartDetails details = {};
  /// --max-delay is given, even as inf; see config/further_starts.h.
  bool has_max_delay = false;
  /// Set if now is a scheduled time for schedulers that accept either day field, but not cron(8).
  std::optional<schedule::EitherDayTime> either_day_time = {};

  bool exists() const { return !id.empty(); }
  /// The time from `now` to the end of --max-delay; negative after that.
  Duration until_late(WallTimeMs now) const {
    return max_delay.is_infinite() ? max_delay : to_duration(details.due - now) + max_delay;
  }
};

/// A lease as COMMAND receives it in its environment.
struct LeaseDetails {
  LockName name;
  LockKey key;
  Token token;
  FencingToken fence;
  Duration ttl;
  /// The slot number, counted from 1; 0 if the lock has a single slot.
  std::uint32_t slot = 0;
  /// The ID of the run's occurrence; empty if it has none.
  std::string occurrence = {};
};

inline constexpr const char* kDefaultPrefix = "lock:";

struct LockConfig {
  std::string prefix = kDefaultPrefix;
  /// `name` and `key` are empty if the action is not about a single lock.
  LockName name;
  LockKey key;
  /// The key of each slot; without --slots, only `key`.
  std::vector<LockKey> slot_keys;
  /// In a nested run, the lease to join instead of acquiring one.
  std::optional<LeaseDetails> outer_lease;
  core::Timing timing;
  /// For --check without --schedule: the timing of a job with the longest automatic TTL; nullopt
  /// if a schedule would not change the TTL.
  std::optional<core::Timing> scheduled_timing;
  /// Servers started less than this ago do not vote for a new lock.
  Duration min_uptime;
  /// The value of -w; zero without it. `limits` has the time that a run really waits.
  Duration wait;
  core::WaitLimits limits;
  OnError on_error = OnError::fail;
  OnLost on_lost = OnLost::stop;
  /// Minimum hold times, counted from the acquisition. `once_per` applies only after a success.
  Duration min_hold;
  Duration once_per;
  /// A --min-hold or --once-per that was given, which has no effect in a nested run.
  struct HoldOption {
    std::string name;
    /// Whether the option comes from the environment or the configuration file.
    bool is_preset = false;
  };
  std::vector<HoldOption> hold_options;
  OccurrenceConfig occurrence;
  /// The --note text, not sanitized. If it is set, even to "", a run also publishes its user name.
  std::optional<std::string> note;
};

/// How COMMAND and its descendants are started and stopped.
struct TreeConfig {
  /// COMMAND and its arguments, unmodified. Not empty for Action::run.
  std::vector<std::string> command;
  /// Whether `--` or -c follows NAME, which shows that NAME was not omitted.
  bool follows_separator = false;
  /// Whether -k was given. Only then does SIGKILL also follow a forwarded signal.
  bool kill_after_given = false;
  int stop_signal = SIGTERM;
  Forward forward = Forward::all;
  Duration max_run = Duration::infinite();
  core::Leftover leftover = core::Leftover::wait;
  Group group = Group::automatic;
  Notify notify = Notify::self;
  bool notify_given = false;
  /// The value of --cgroup: `off`, `auto` or a directory.
  std::string cgroup = "off";
};

struct OutputConfig {
  LogLevel log_level = LogLevel::warning;
  /// Write JSON instead of text, to both stdout and stderr.
  bool json = false;
  /// The exit status when the lock is held (-E).
  int held_code = kExitHeld;
  /// The absolute paths of --result-file and --metrics-file; empty if the option is not given.
  std::string result_file;
  std::string metrics_file;
};

struct InspectConfig {
  /// Selects the jobs of an action such as --list by name, in the syntax of fnmatch(3).
  std::string glob = "*";
  /// --history fails unless there was a success within this time.
  std::optional<Duration> within;
  /// --history fails if a job is more than this past its due time.
  std::optional<Duration> overdue;
  /// With `within` or `overdue`: a problem is printed again only after this time. May be infinite.
  std::optional<Duration> remind;
  /// With `remind`: an explicit --connect-timeout, which shortens the wait for the servers.
  Duration outage_wait = Duration::infinite();
  /// --metrics-file on the command line, as an absolute path; empty if it was not given.
  std::string metrics_file;

  bool is_monitor() const { return within || overdue; }
};

/// The settings of the actions that change jobs.
struct AdminConfig {
  /// The value of --pause; may be infinite.
  Duration pause;
  /// --yes: --break and --forget do not prompt, and --resume ends the pauses of all users.
  bool assume_yes = false;
};

/// Where the settings come from, for --check.
struct Sources {
  /// The configuration file that was read, and the next one in the search order; empty if none.
  std::string file;
  std::string hidden_file;
  /// The option, variable or line of the file that has the first server URL.
  std::string servers;
};

struct Config {
  Action action = Action::run;
  redis::ServerConfig servers;
  LockConfig lock;
  TreeConfig tree;
  OutputConfig output;
  InspectConfig inspect;
  AdminConfig admin;
  /// Messages about input that is suspicious, but may be intended. They are logged as warnings
  /// before the action; an evident mistake is a usage error instead.
  std::vector<std::string> warnings;
  Sources sources;
};

/// Looks up an environment variable; returns nullptr if it is not set.
using GetEnv = const char* (*)(const char* name);
inline const char* get_process_env(const char* name) {
  return std::getenv(name);
}

}  // namespace redlock::config
