// Executes --pause, --resume and --acknowledge on models of the servers. The program decides the
// marks.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "admin/pause.h"
#include "job/acknowledgment.h"
#include "support/base/wall_time.h"
#include "unit/job/stored_job.h"

namespace redlock::test {

struct PauseCommand {
  /// Empty for the job's name.
  std::string glob = {};
  /// In seconds since the epoch. `end` may be kEndless, and is 0 for --resume.
  std::int64_t now = 0;
  std::int64_t end = 0;

  bool resumes() const { return end == 0; }

  /// Reads `job` as the command does before it changes any server.
  admin::PauseTarget target(const job::Job& job) const {
    config::Config config;
    config.servers.urls.resize(job.server_count());
    admin::PauseChange change;
    change.origin.since = from_unix(now);
    change.glob = glob;
    change.resumes = resumes();
    return {config, job, change};
  }

  /// Changes only the pause key. Returns whether it has changed.
  bool change_key(StoredJob& server) const {
    if (resumes()) return server.resume(glob, now);
    server.pause(glob, now, end);
    return true;
  }

  void execute(StoredJob& server, const admin::PauseTarget& target) const {
    if (!change_key(server)) return;
    if (const auto mark = target.mark_command(from_unix(now), server.pause_left(now)))
      server.set_mark(*mark, now);
  }

  /// As version 1.1.0 does for a job that has a record and is not running, and for a pattern only
  /// if the job is not behind.
  void execute_in_1_1_0(StoredJob& server) const {
    if (!change_key(server)) return;
    const std::string time = std::to_string(now);
    const std::int64_t until = std::max(server.pause_end(), now);
    const std::string excused = until == kEndless ? "inf" : std::to_string(until);
    server.set_mark({"pause_end", time, excused + " " + time}, now);
    if (glob.empty() && !resumes()) server.set_mark({"acknowledged", time, time}, now);
  }
};

/// --acknowledge for `job`, which has just been read.
inline void acknowledge(const job::Job& job, StoredJob& server) {
  if (const auto mark = job::acknowledgment_of(job, job.now))
    server.set_mark(store::acknowledge_command(job.key, *mark), to_unix(job.now));
}

}  // namespace redlock::test
