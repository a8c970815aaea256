// The command line, the environment and the configuration file, read into what the program needs.
// Touches nothing: every mistake is found before a server is asked.
#pragma once

#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/log.h"
#include "base/strong.h"
#include "base/time.h"
#include "cli/exit_code.h"
#include "cli/lock_facts.h"
#include "cli/password_source.h"
#include "core/stop_schedule.h"
#include "core/timing.h"
#include "redis/sentinel.h"
#include "redis/tls.h"
#include "redis/url.h"

namespace redlock::app {

/// Which process group COMMAND gets.
enum class Group {
  automatic,  ///< ours where there is a terminal, else one of its own
  share,      ///< ours: a shell's job control and ^C reach it
  own,
};

/// Whose notifications the service manager gets.
enum class Notify { self, child, off };

/// What becomes of COMMAND when the servers cannot be reached, or refuse us.
enum class OnError {
  fail,
  skip,  ///< as if somebody else had the lock
  run,   ///< without any lock
};

/// What becomes of COMMAND when the lease is lost.
enum class OnLost {
  stop,
  retake,  ///< goes on if the key had only vanished and can be taken again
  warn,    ///< goes on, whoever else may run
};

/// What to do.
enum class Action {
  run,
  status,
  list,
  history,
  take_away,  ///< --break
  check,
};

/// One run, or one look, as asked for.
struct Options {
  Action action = Action::run;
  /// take_away: without asking.
  bool is_sure = false;
  /// list, and history without a name: which names; `*`, `?` and `[...]` stand for others, as in
  /// Redis' SCAN.
  std::string glob = "*";
  /// history: whether there was a success in this time, if anybody asks.
  std::optional<Duration> within;
  std::string prefix;
  /// Empty with list and check, and with history if there is a `glob` instead; as is `key`.
  LockName name;
  LockKey key;
  /// One for each run that may have the lock at a time; `key` itself if that is one.
  std::vector<LockKey> slot_keys;
  /// The lease that is to be joined instead of taking one.
  std::optional<LockFacts> outer_lease;
  std::vector<redis::Url> servers;
  /// Nobody has named one: the lock is kept on this host, and keeps no other host out.
  bool default_server = false;
  /// Where the passwords of those come from that have none, and may change.
  PasswordSource password;
  redis::SentinelLogin sentinel;
  redis::TlsOptions tls;
  /// So many replicas of each server must have the lock before it counts.
  std::int64_t wait_replicas = 0;
  core::Timing timing;
  /// A server that started less than this ago does not vote for a new lock. Zero: all do.
  Duration min_uptime;
  /// Zero: -n.
  Duration wait;
  int held_code = kExitHeld;
  OnError on_error = OnError::fail;
  OnLost on_lost = OnLost::stop;
  /// For how long the lock stays taken, from its acquisition; the latter after a success only.
  Duration min_hold;
  Duration once_per;
  /// Which of these two options were given; a nested run cannot honour them.
  struct HoldOption {
    std::string name;
    /// It comes from the environment or the configuration file.
    bool is_preset = false;
  };
  std::vector<HoldOption> hold_options;
  /// -k was given: KILL also follows signals that are passed on.
  bool kill_after_given = false;
  int stop_signal = 0;
  /// Infinite: no limit.
  Duration max_run = Duration::infinite();
  core::Leftover leftover = core::Leftover::wait;
  Group group = Group::automatic;
  Notify notify = Notify::self;
  /// By --notify, and not by default.
  bool notify_given = false;
  /// `off`, `auto` or a directory.
  std::string cgroup = "off";
  LogLevel log_level = LogLevel::warning;
  /// Objects instead of text, on stderr and stdout.
  bool json = false;
  /// Where to write down how the run went; empty: nowhere.
  std::string result_file;
  std::string metrics_file;
  /// At least one for a run; bytes as given.
  std::vector<std::string> command;
};

/// To be printed on stdout instead of a run: -h, --help or -V.
enum class Information { daily_help, all_help, version };

/// What is wrong and how to mend it. `code`: the exit status, 64 or 78.
struct UsageError {
  int code = kExitUsage;
  std::string message;
  /// To be told as an object.
  bool json = false;
};

/// Looks a variable of the environment up; nullptr when it is not set.
using GetEnv = const char* (*)(const char* name);

/// Whether parse_options() may read a configuration from a pipe, which can be done only once.
bool may_read_pipe(const std::vector<std::string>& args, GetEnv get_env);

/// Options end at NAME; what follows it is COMMAND, byte for byte, after one optional `--`. An
/// option that is not given is looked for in the environment as REDLOCK_RUN_ and its long name, and
/// then in the configuration file.
std::variant<Options, Information, UsageError> parse_options(const std::vector<std::string>& args,
                                                             GetEnv get_env);

}  // namespace redlock::app
