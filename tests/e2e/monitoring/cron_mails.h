// Runs the cron lines of jobs and checks in virtual time, and collects their mails. A mail is any
// output of a cron line.
#pragma once

#include <doctest/doctest.h>

#include <cstdint>
#include <string>
#include <vector>

#include "e2e/virtual_time.h"
#include "support/program/phrases.h"
#include "support/servers/quorum.h"

namespace redlock::test::remind {

using Args = VirtualTime::Args;
using Mails = std::vector<std::string>;

inline constexpr std::int64_t kMinute = VirtualTime::kMinute;
inline constexpr std::int64_t kHour = VirtualTime::kHour;
inline constexpr std::int64_t kDay = VirtualTime::kDay;

inline const std::string kEveryMinute = "* * * * *";
inline const std::string kFiveMinutes = "*/5 * * * *";
/// The check that the manual recommends.
inline const Args kCheck{"-q", "--history", "--overdue", "15m", "--remind", "12h"};
inline const std::string kNoState =
    phrase::kNoEarlierState + ", because it is new or the servers have lost their data; it covers ";
inline const std::string kBlocked = phrase::kWasSkipped + ": " + phrase::kTakenByOtherWork;

/// The start of the line about a server that has lost its data.
inline std::string lacks_state(const RedisServer& server) {
  return server.name() + " lacks the state of this check";
}

inline Args operator+(Args args, const Args& more) {
  args.append_range(more);
  return args;
}

inline VirtualTime time_of(Quorum& quorum) {
  std::vector<RedisServer*> servers;
  for (std::size_t i = 0; i < quorum.size(); ++i) servers.push_back(&quorum[i]);
  return {quorum.arguments(), servers};
}

/// Runs a job, which may print nothing but the report of its failure.
inline void cron(const VirtualTime& time, const std::string& name, const std::string& schedule,
                 int status = 0) {
  const ProcessResult result =
      time.run({"-q", "--schedule", schedule, name, status == 0 ? "true" : "false"});
  CHECK_EXIT(result, exit_with(status));
  const Mails lines = lines_of(result.out + result.err);
  const bool is_report = status != 0 && lines.size() == 1 && contains(lines[0], phrase::kHasFailed);
  CHECK_MESSAGE((lines.empty() || is_report), result.out, result.err);
}

/// Returns once the job is running `script`, which by default succeeds when `input.writer` is
/// closed.
inline Run start_job(const VirtualTime& time, const Args& options, const Pipe& input,
                     const std::string& script = "echo on; cat") {
  Run run = time.launch(options + kNoRenewal + Args{"-q", "job", "-c", script})
                .descriptor(0, input.reader.get())
                .start();
  run.run_until([&run] { return !run.out().empty(); });
  return run;
}

inline Run start_long_run(const VirtualTime& time, const std::string& schedule, const Pipe& input) {
  return start_job(time, {"--schedule", schedule}, input);
}

/// Runs a cron line on two hosts, at `seconds` after the start. Both must exit with `status`.
inline Mails mails_at(VirtualTime& time, std::int64_t seconds, int status,
                      const Args& line = kCheck) {
  CAPTURE(seconds);
  time.advance_to(seconds);
  Mails mails;
  for (const char* const host : {"web1", "web2"}) {
    time.host = host;
    const ProcessResult result = time.run(line);
    CHECK_EXIT(result, exit_with(status));
    if (!(result.out + result.err).empty()) mails.push_back(result.out + result.err);
  }
  return mails;
}

/// The same for the cron line of a job whose lock is held.
inline Mails skips_at(VirtualTime& time, std::int64_t seconds,
                      const std::string& schedule = kEveryMinute) {
  return mails_at(time, seconds, 75, {"-q", "--schedule", schedule, "job", "true"});
}

/// Checks that there is exactly one mail, with one line for each of `parts`, which contains it.
inline void check_one_mail(const Mails& mails, const std::vector<std::string>& parts) {
  CAPTURE(mails);
  CAPTURE(parts);
  REQUIRE(mails.size() == 1);
  const std::vector<std::string> lines = lines_of(mails[0]);
  REQUIRE(lines.size() == parts.size());
  for (std::size_t i = 0; i < lines.size(); ++i) CHECK(contains(lines[i], parts[i]));
}

/// Runs the first check, which finds no problem.
inline void install_check(VirtualTime& time, const Args& line = kCheck) {
  check_one_mail(mails_at(time, kMinute, 0, line), {kNoState});
}

}  // namespace redlock::test::remind
