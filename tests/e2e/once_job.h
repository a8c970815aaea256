// A job that counts its starts, for the tests of occurrences, --pause and --forget.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "support/base/temp_dir.h"
#include "support/program/lock_run.h"
#include "support/runner/retry.h"

namespace redlock::test {

/// The occurrence record of the lock "job".
inline const std::string kJobRecord = "{lock:job}:once{lock:job}:fence";
inline const std::string kJobPause = "{lock:job}:pause{lock:job}:fence";

class OnceJob {
 public:
  using Args = std::vector<std::string>;

  /// A script that blocks until finish() is called.
  static constexpr const char* kBlock = R"(until [ -e "$0/go" ]; do sleep 0.05; done)";

  /// `servers` are the options that select the servers.
  explicit OnceJob(Args servers) : servers_(std::move(servers)) {}
  explicit OnceJob(const RedisServer& server) : servers_{"-r", server.url()} {}
  OnceJob(const OnceJob&) = delete;
  OnceJob& operator=(const OnceJob&) = delete;
  ~OnceJob() {
    (void)starts();  // reports a repeat, even if the test has failed before its own check
    if (has_overlapped()) forbid_retry_if_concurrent(2);
  }

  /// A run of the lock "job" whose COMMAND logs its occurrence and then executes `script`.
  Launch launch(const Args& options, const std::string& script = "true") const {
    return redlock(servers_).args(options).args(operands(script));
  }
  /// The NAME and COMMAND of such a run.
  Args operands(const std::string& script) const {
    return {"job", "sh", "-c", kLogStart + script, dir_.path()};
  }
  ProcessResult run(const std::string& id, const std::string& script = "true") const {
    return launch({"--once-for", id}, script).run();
  }
  /// Like run(), but also after a failed attempt.
  ProcessResult retry(const std::string& id, const std::string& script = "true") const {
    return launch({"--once-for", id, "--attempts", "inf"}, script).run();
  }
  /// A command such as --status or --pause for the lock "job".
  ProcessResult manage(const Args& options) const {
    return redlock(servers_).args(options).args({"job"}).env("SUDO_USER", "alice").run();
  }
  /// Returns once COMMAND has started. It exits with `status` after finish().
  Run hold(const Args& options, int status = 0) const {
    const std::string before = starts();
    Run run = launch(options, std::string(kBlock) + "; exit " + std::to_string(status)).start();
    run.run_until([&] { return starts() != before; });
    return run;
  }
  void finish() const { touch(dir_.file("go")); }

  /// Whether two commands have run at once with the same lock or slot.
  bool has_overlapped() const { return exists(dir_.file("overlap")); }

  /// The occurrence of each start of COMMAND, followed by a semicolon. Calls forbid_retry() if more
  /// of them are repeats than allow_repeats() has declared.
  std::string starts() const {
    std::string log = read_file(dir_.file("starts"));
    forbid_retry_if_repeated(log, ';');
    return log;
  }

 private:
  /// The kernel releases the file lock when the job has ended, even after SIGKILL, so a conflict
  /// shows that two jobs have the same slot.
  static constexpr const char* kLogStart = R"(
    exec 9>"$0/slot$REDLOCK_SLOT"
    flock -n 9 || : >"$0/overlap"
    printf '%s;' "$REDLOCK_OCCURRENCE" >>"$0/starts"
  )";

  const Args servers_;
  const TempDir dir_;
};

}  // namespace redlock::test
