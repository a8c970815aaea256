#include "support/jobs/quorum_job.h"

#include <doctest/doctest.h>
#include <signal.h>

#include <algorithm>

#include "support/jobs/job_log.h"
#include "support/processes/process.h"
#include "support/program/lock_run.h"

namespace redlock::test {

Run QuorumJob::start(const std::vector<std::string>& options,
                     const std::vector<std::string>& under) {
  Run run = probe_job(quorum, options,
                      {"enter", log, "job", "spawn", "deaf", log, "job", "beat-until", log, "job",
                       dir.file("go"), "exit", "11"})
                .under(under)
                .start();
  const bool started =
      wait_until([this, &run] { return pids_of(read_log(log), "job").size() == 2 || run.ended(); });
  REQUIRE_MESSAGE((started && !run.ended()), "the job did not start: " << run.err());
  return run;
}

bool QuorumJob::wait_for_token(std::size_t index, const std::string& value) {
  return wait_until([&] { return quorum[index].get(key_) == value; });
}

bool QuorumJob::wait_for_token_on_all(const std::string& value) {
  return wait_until([&] { return quorum.count(key_, value) == quorum.size(); });
}

void QuorumJob::wait_for_renewal_rounds(std::size_t from, std::size_t to, int rounds) {
  for (int round = 0; round < rounds; ++round) {
    quorum.each(from, to, [](RedisServer& server) { server.reset_counters(); });
    quorum.each(from, to, [](RedisServer& server) {
      REQUIRE(wait_until([&server] { return server.script_calls() > 0; }));
    });
  }
}

std::size_t QuorumJob::alive() const {
  const auto pids = pids_of(read_log(log), "job");
  return static_cast<std::size_t>(std::count_if(pids.begin(), pids.end(), is_running));
}

void QuorumJob::check_completes(Run& run) {
  INFO("stderr: ", run.err());
  REQUIRE(!run.ended());
  CHECK(alive() == 2);
  for (const pid_t pid : children_of(run.command())) ::kill(pid, SIGKILL);
  touch(dir.file("go"));
  CHECK_EXIT(run.wait(), exit_with(11));
  CHECK(count(read_log(log), "enter") == 1);
}

void QuorumJob::check_lost(Run& run, std::int64_t deadline) {
  CHECK_EXIT(run.wait(), exit_with(122));
  CHECK(last_activity_time(read_log(log), "job") < deadline);
  CHECK(alive() == 0);
}

}  // namespace redlock::test
