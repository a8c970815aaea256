// Compares every transcript in the README and the manual with the real program. The format and the
// rule for varying values are in support/manual/transcript.h.
#include <doctest/doctest.h>

#include <map>
#include <string>

#include "e2e/manual/transcript_hosts.h"
#include "e2e/virtual_time.h"
#include "support/manual/document.h"
#include "support/program/phrases.h"
#include "support/runner/requirements.h"

namespace redlock::test {
namespace {

/// Three jobs have succeeded 25 minutes ago, of which orders was due again. A fourth is running.
void prepare_four_jobs(TranscriptHosts& hosts) {
  hosts.runner.run("web1", "redlock-run --schedule '*/5 * * * *' orders true");
  hosts.runner.run("web2", "redlock-run --schedule '30 2 * * *' nightly true");
  hosts.runner.run("web3", "redlock-run --schedule '30 2 * * 1' invoices true");
  hosts.time.advance_to(25 * VirtualTime::kMinute);
  hosts.runner.start("web3", "redlock-run --schedule '55 * * * *' backup sleep 600");
}

void prepare_first_job(TranscriptHosts& hosts) {
  hosts.sandbox.install_stub("/srv/report");
  hosts.time.advance_to(6 * VirtualTime::kHour + 30 * VirtualTime::kMinute);
}

void prepare_first_success(TranscriptHosts& hosts) {
  prepare_first_job(hosts);
  hosts.runner.run("web1", value_in(transcript(kGuidePage, "A first job", "web1$"), "web1$ "));
}

void prepare_hung_job(TranscriptHosts& hosts) {
  hosts.runner.start("web2", "redlock-run --schedule '30 2 * * *' nightly sleep 600");
}

void prepare_miss_and_failure(TranscriptHosts& hosts) {
  hosts.runner.run("web1", "redlock-run --schedule '30 2 * * *' nightly true");
  hosts.time.advance_to(2 * VirtualTime::kDay);
  hosts.runner.run("web2", "redlock-run --schedule '30 2 * * *' nightly false", 1);
  hosts.time.advance_to(2 * VirtualTime::kDay + VirtualTime::kHour);
}

/// The guide's freeze began while backup was running, and has skipped a run of sync.
void prepare_freeze(TranscriptHosts& hosts) {
  hosts.runner.run("web1", "redlock-run --schedule '30 2 * * *' nightly true");
  hosts.runner.run("web2", "redlock-run --schedule '30,50 2 * * *' sync -- true");
  hosts.runner.start("web3", "redlock-run backup sleep 600");
  hosts.time.advance_to(VirtualTime::kMinute);
  hosts.runner.run("web1", line_in(guide("Freeze for a deployment", "--pause 30m"), "--pause"));
  hosts.time.advance_to(25 * VirtualTime::kMinute);
}

void prepare_server_without_password(TranscriptHosts& hosts) {
  hosts.sandbox.server().command({"ACL", "SETUSER", "default", "nopass"});
}

void prepare_persistent_server(TranscriptHosts& hosts) {
  hosts.use_real_clock();
  hosts.sandbox.server().command({"CONFIG", "SET", "appendonly", "yes", "appendfsync", "always"});
}

TEST_CASE("every transcript shows what the program prints") {
  SKIP_UNLESS(is_privileged());
  // Only a transcript that depends on earlier runs or on files needs an entry.
  const std::map<std::string, void (*)(TranscriptHosts&)> preparations{
      {transcript(kReadme, kWholePage, "\norders "), prepare_four_jobs},
      {transcript(kReadme, kWholePage, " -r "), prepare_server_without_password},
      {transcript(kGuidePage, "A first job", "web1$"), prepare_first_job},
      {transcript(kGuidePage, "A first job", "--history"), prepare_first_success},
      {transcript(kGuidePage, "A first job", "--pause"), prepare_first_success},
      {transcript(kGuidePage, "Stop a hung job", "--status nightly"), prepare_hung_job},
      {transcript(kGuidePage, "Investigate a problem", "--history"), prepare_miss_and_failure},
      {transcript(kGuidePage, "Rerun a job", "nightly"), prepare_miss_and_failure},
      {transcript(kGuidePage, "Acknowledge an alarm", "nightly"), prepare_miss_and_failure},
      {transcript(kGuidePage, "Freeze for a deployment", "--list"), prepare_freeze},
      {transcript(kGuidePage, "Freeze for a deployment", "--resume"), prepare_freeze},
      {transcript(kTroubleshootingPage, "Check a host", "--check"), prepare_persistent_server},
  };
  for (const std::string& page : user_documents()) {
    for (const std::string& block : every_transcript(page, kWholePage)) {
      TranscriptHosts hosts;
      if (preparations.contains(block)) preparations.at(block)(hosts);
      const std::string difference = hosts.runner.difference(block);
      CHECK_MESSAGE(difference.empty(), page << ": " << difference
                                             << "Correct the transcript, or add the state that it "
                                                "needs to the preparations in this test.");
    }
  }
}

TEST_CASE("the guide shows the first mail of the check") {
  SKIP_UNLESS(is_privileged());
  TranscriptHosts hosts;
  prepare_four_jobs(hosts);
  const std::string command = value_in(readme_block("--remind 12h"), "*/15 * * * * root ");
  // The redirections stand for cron, which gives the check no terminal.
  const std::string mail = guide("Monitor the jobs", phrase::kNoEarlierState);
  CHECK(hosts.runner.difference("$ " + command + " < /dev/null 2>&1 | cat\n" + mail) == "");
}

}  // namespace
}  // namespace redlock::test
