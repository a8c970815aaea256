// A job that counts its starts, for the tests of occurrences, --pause and --forget.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "support/lock_run.h"
#include "support/retry.h"
#include "support/temp_dir.h"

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
  ~OnceJob() { forbid_retry_if_repeated(starts(), ';'); }

  /// A run of the lock "job" whose COMMAND logs its occurrence and then executes `script`.
  Launch launch(const Args& options, const std::string& script = "true") const {
    const std::string log = R"(printf '%s;' "$REDLOCK_OCCURRENCE" >>"$0/starts"; )";
    return redlock(servers_).args(options).args({"job", "sh", "-c", log + script, dir_.path()});
  }
  ProcessResult run(const std::string& id, const std::string& script = "true") const {
    return launch({"--once-for", id}, script).run();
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

  /// The occurrence of each start of COMMAND, followed by a semicolon.
  std::string starts() const { return read_file(dir_.file("starts")); }

 private:
  const Args servers_;
  const TempDir dir_;
};

}  // namespace redlock::test
