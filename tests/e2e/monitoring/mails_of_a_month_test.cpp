// A month of 30 jobs on five hosts and three servers, with the recommended check on two hosts.
// Any output of a cron line is a mail. Every problem must be mailed within 30 minutes, at least
// once and at most twice a day by each kind of reporter, and nothing else may be mailed.
//
// To save time, most checks are left out while nothing changes, and not all hosts try to start each
// occurrence. RR_COMPLETE_MONTH=1 leaves nothing out, which takes minutes.
#include <doctest/doctest.h>
#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <optional>
#include <string>
#include <vector>

#include "e2e/monitoring/cron_mails.h"
#include "e2e/virtual_time.h"
#include "support/base/temp_dir.h"
#include "support/program/phrases.h"
#include "support/runner/test_size.h"
#include "support/servers/quorum.h"

namespace redlock::test::month {
namespace {

/// Minutes since Monday, 2030-01-07 00:00 UTC. The virtual time keeps running during a step, so no
/// event is within two minutes of a check, or of another event whose order matters.
using Time = std::int64_t;

constexpr Time kHour = 60;
constexpr Time kDay = 24 * kHour;
constexpr Time kWeek = 7 * kDay;

constexpr Time at(Time day, Time hour, Time minute) {
  return day * kDay + hour * kHour + minute;
}

/// From `begin` until before `end`.
struct Period {
  Time begin = 0;
  Time end = 0;

  bool contains(Time time) const { return time >= begin && time < end; }
};

constexpr Period kMonth{at(0, 2, 30), at(30, 2, 30)};
constexpr int kHosts = 5;
constexpr Time kCheckInterval = 15;
constexpr Time kTolerance = 15;

/// How much of the month is simulated.
struct Size {
  /// How many of the 23 ordinary jobs are daily. The others are weekly.
  int daily_jobs = 0;
  int hosts_per_occurrence = 0;
  /// For this long after each change, both hosts run every check.
  Time watched = 0;
  /// At other times, one host runs a check at this interval.
  Time sample_interval = 0;
};

Size size() {
  if (std::getenv("RR_COMPLETE_MONTH") != nullptr) return {12, kHosts, kMonth.end, kCheckInterval};
  return {6, 3, 2 * kCheckInterval, 2 * kHour};
}

/// The first freeze, on a Wednesday. It is repeated every week.
constexpr Period kFreeze{at(2, 13, 57), at(2, 14, 37)};
/// The job "invoices" fails at this time, and nobody repairs it.
constexpr Time kFailure = at(3, 4, 20);
/// The first server restarts without its data.
constexpr Time kRestart = at(7, 9, 57);
/// The second server is dead, and is then replaced by an empty one.
constexpr Period kOutage{at(17, 6, 57), at(27, 11, 57)};

/// Every run of the job "export" fails in this period. Its hosts retry once.
constexpr Period kBroken{at(10, 1, 25), at(13, 1, 25)};
/// Its first attempt fails in this longer one.
constexpr Period kFlaky{at(8, 1, 25), kBroken.end};

constexpr Time kSyncInterval = 4 * kHour;

/// The runs of the job "sync" that start in `starts` take longer than its interval.
struct Overrun {
  Period starts;
  Time duration = 0;
};

constexpr Overrun kOverruns[] = {
    // Every run ends within the tolerance, so only the runs report the skips.
    {{at(4, 2, 10), at(7, 2, 10)}, kSyncInterval + 8},
    // One run hangs until after the next freeze.
    {{at(15, 10, 10), at(15, 10, 11)}, 30 * kHour + 8},
    // Every run outlasts the tolerance, while a server is dead.
    {{at(20, 2, 10), at(22, 2, 10)}, kSyncInterval + 42},
};

struct Job {
  std::string name;
  std::string schedule;
  /// The same times as `schedule`: one of them, and the interval.
  Time time = 0;
  Time interval = 0;

  bool is_scheduled(Time now) const { return (now - time) % interval == 0; }
};

std::vector<Job> make_jobs() {
  constexpr Time kJanuary = 31 * kDay;
  std::vector<Job> jobs{
      {"sync", "10 2-22/4 * * *", at(0, 2, 10), kSyncInterval},
      {"invoices", "20 4 10 * *", kFailure, kJanuary},
      {"export", "25 1-23/2 * * *", at(0, 1, 25), 2 * kHour},
      // The freezes skip these two.
      {"payroll", "5 14 16 * *", at(9, 14, 5), kJanuary},
      {"digest", "20 14 * * *", at(0, 14, 20), kDay},
      // These two run just after the restart, and during the outage.
      {"audit", "5 10 14 * *", at(7, 10, 5), kJanuary},
      {"archive", "40 1 1 * *", at(25, 1, 40), kJanuary},
  };
  for (Time hour = 0; hour < 23; ++hour) {
    const std::string name = fmt::format("job{}", hour);
    const Time day = hour % 6;
    if (hour < size().daily_jobs) {
      jobs.push_back({name, fmt::format("35 {} * * *", hour), at(0, hour, 35), kDay});
    } else {
      jobs.push_back({name, fmt::format("50 {} * * {}", hour, day + 1), at(day, hour, 50), kWeek});
    }
  }
  return jobs;
}

enum class Reporter { check, runs };

struct Problem {
  Reporter reporter = Reporter::check;
  /// A part of the line that reports it.
  std::string text;
  Period reportable;
  std::vector<Time> mails = {};
};

/// The period of the first check that follows the tolerance after `time`.
constexpr Period after_tolerance(Time time) {
  return {time + kTolerance, time + kTolerance + kCheckInterval};
}

/// What has to be mailed. This follows from the events above, and not from any output.
std::vector<Problem> make_problems(const std::string& empty_server,
                                   const std::string& dead_server) {
  const std::string is_empty = " lacks the state of this check";
  const Time paused_payroll = at(9, 14, 5);
  std::vector<Problem> problems{
      {Reporter::check, phrase::kNoEarlierState, {kMonth.begin, kMonth.begin + 1}},
      {Reporter::check, "invoices: " + phrase::kOverdueBy, {kFailure + kTolerance, kMonth.end}},
      {Reporter::runs,
       "invoices: occurrence '2030-01-10T04:20' " + phrase::kHasFailed,
       {kFailure, kFailure + 1}},
      {Reporter::check, "export: " + phrase::kOverdueBy, {kBroken.begin + kTolerance, kBroken.end}},
      {Reporter::runs, phrase::kHasFailed + "3 in attempt 1; ", kFlaky},
      {Reporter::runs, phrase::kHasFailed + "3, and no attempt is left", kBroken},
      {Reporter::runs, "the job is not due again until", {paused_payroll, paused_payroll + 1}},
      {Reporter::check, "payroll: a start was skipped", after_tolerance(paused_payroll)},
      {Reporter::check, empty_server + is_empty, {kRestart, kRestart + kCheckInterval}},
      {Reporter::check, dead_server + is_empty, {kOutage.end, kOutage.end + kCheckInterval}},
      {Reporter::check, dead_server, kOutage},
  };
  for (const Overrun& overrun : kOverruns) {
    const Time first_skip = overrun.starts.begin + kSyncInterval;
    const Time end = overrun.starts.end + overrun.duration;
    problems.push_back({Reporter::runs, phrase::kTakenByOtherWork, {first_skip, end}});
    if (overrun.duration <= kSyncInterval + kTolerance) continue;
    problems.push_back(
        {Reporter::check, "sync: " + phrase::kOverdueBy, {first_skip + kTolerance, end}});
  }
  return problems;
}

/// The hosts and servers. Assigns each line of a mail to its problem.
class Fleet {
 public:
  /// Each job has succeeded once before the month.
  Fleet() {
    for (const Job& job : jobs_) start(job, "true");
    REQUIRE(jobs_.size() == 30);
  }

  /// Does everything that happens in the minute `now`.
  void step(Time now) {
    now_ = now;
    change_servers();
    freeze_or_resume();
    if (long_run_ && now == long_run_end_) finish_long_run();
    for (const Job& job : jobs_) {
      if (job.is_scheduled(now)) start_on_hosts(job);
    }
    if (now % kCheckInterval == 0) check_on_hosts();
  }

  const std::vector<Problem>& problems() const { return problems_; }
  int checks() const { return checks_; }
  int runs() const { return runs_; }

 private:
  /// The virtual time, advanced to the current minute. Minutes without an event cost nothing.
  VirtualTime& time() {
    if (advanced_to_ != now_) time_.advance_to((now_ - kMonth.begin) * VirtualTime::kMinute);
    advanced_to_ = now_;
    return time_;
  }

  void change_servers() {
    if (now_ == kRestart) servers_[0].kill9();
    if (now_ == kRestart) VirtualTime::restart_empty(servers_[0]);
    if (now_ == kOutage.begin) servers_[1].kill9();
    if (now_ == kOutage.end) VirtualTime::restart_empty(servers_[1]);
    if (now_ == kRestart || now_ == kOutage.end) last_change_ = now_;
  }

  /// A person runs these commands, so their output is no mail.
  void freeze_or_resume() {
    const bool begins = now_ % kWeek == kFreeze.begin;
    if (!begins && now_ % kWeek != kFreeze.end) return;
    last_change_ = now_;
    time().host = "laptop";
    const ProcessResult result =
        begins ? time().run({"-q", "--pause", "1h", "*"}) : time().run({"-q", "--resume", "*"});
    CHECK_EXIT(result, exit_with(0));
    CAPTURE(result.err);
    CHECK(contains(result.err, "payroll: ") == (now_ == kFreeze.end + kWeek));
  }

  /// The hosts take turns at being the first. At least two of them are blocked by a long run.
  void start_on_hosts(const Job& job) {
    const auto* const overrun = std::ranges::find_if(
        kOverruns, [this](const Overrun& each) { return each.starts.contains(now_); });
    const bool overruns = job.name == "sync" && overrun != std::end(kOverruns) && !long_run_;
    const int hosts = std::max(size().hosts_per_occurrence, long_run_ ? 2 : 1);
    ++occurrences_;
    for (int i = 0; i < hosts; ++i) {
      time().host = fmt::format("web{}", (occurrences_ + i) % kHosts + 1);
      if (overruns && i == 0) {
        start_long_run(job, overrun->duration);
      } else if (job.name == "export") {
        start(job, (i == 0 ? kFlaky : kBroken).contains(now_) ? "exit 3" : "true");
      } else {
        start(job, now_ == kFailure ? "false" : "true");
      }
    }
  }

  void start(const Job& job, const std::string& command) {
    ++runs_;
    VirtualTime::Args line{"-q", "--schedule", job.schedule};
    if (job.name == "export") line.insert(line.end(), {"--attempts", "2", "--max-delay", "inf"});
    receive(Reporter::runs, time().launch(line).args({job.name, "-c", command}).run());
  }

  /// The command runs until its input is closed.
  void start_long_run(const Job& job, Time duration) {
    ++runs_;
    const std::string started = directory_.file(std::to_string(now_));
    long_run_input_.emplace();
    long_run_.emplace(time()
                          .launch(kNoRenewal)
                          .args({"-q", "--schedule", job.schedule, job.name, "--", "tee", started})
                          .descriptor(0, long_run_input_->reader.get())
                          .start());
    long_run_->run_until([&started] { return exists(started); });
    long_run_end_ = now_ + duration;
    long_run_overdue_ = now_ + kSyncInterval + kTolerance;
  }

  void finish_long_run() {
    // The time must advance before the release.
    const VirtualTime& advanced = time();
    long_run_input_.reset();
    CHECK_EXIT(long_run_->wait(), exit_with(0));
    advanced.record_virtual_duration("sync");
    receive(Reporter::runs, long_run_->wait());
    long_run_.reset();
  }

  /// Whether something has just changed, or a problem has just become reportable.
  bool is_watched() const {
    const auto is_recent = [this](Time time) {
      return Period{time, time + size().watched}.contains(now_);
    };
    const auto is_new = [&](const Problem& problem) { return is_recent(problem.reportable.begin); };
    return is_recent(last_change_) || is_recent(long_run_overdue_) ||
           std::ranges::any_of(problems_, is_new);
  }

  void check_on_hosts() {
    if (is_watched()) {
      check("web1");
      check("web2");
    } else if ((now_ - kMonth.begin) % size().sample_interval == 0) {
      check(checks_ % 2 == 0 ? "web1" : "web2");
    }
  }

  void check(const std::string& host) {
    ++checks_;
    time().host = host;
    const ProcessResult result =
        time().run({"-q", "--history", "--overdue", "15m", "--remind", "12h"});
    CAPTURE(now_);
    CHECK_EXIT(result, exit_with(now_ > kFailure + kTolerance ? 1 : 0));
    receive(Reporter::check, result);
  }

  void receive(Reporter reporter, const ProcessResult& result) {
    for (const std::string& line : lines_of(result.out + result.err)) {
      // The virtual time causes this message: a long run records its real duration, from which
      // the next run concludes that it has ended long before the server says.
      if (contains(line, "sync: the clock of the previous run")) continue;
      const auto problem = std::ranges::find_if(problems_, [&](const Problem& each) {
        return each.reporter == reporter && each.reportable.contains(now_) &&
               contains(line, each.text);
      });
      if (problem != problems_.end()) {
        problem->mails.push_back(now_);
      } else {
        FAIL_CHECK("a mail without a problem on day ", now_ / kDay, ": ", line);
      }
    }
  }

  Quorum servers_{3};
  VirtualTime time_{servers_.arguments(), {&servers_[0], &servers_[1], &servers_[2]}};
  const TempDir directory_;
  const std::vector<Job> jobs_ = make_jobs();
  std::vector<Problem> problems_ = make_problems(servers_[0].name(), servers_[1].name());
  Time now_ = kMonth.begin;
  Time advanced_to_ = kMonth.begin;
  /// The last freeze, end of a freeze, or restart.
  Time last_change_ = kMonth.begin;
  std::optional<Pipe> long_run_input_;
  std::optional<Run> long_run_;
  Time long_run_end_ = 0;
  /// When the last long run would be overdue.
  Time long_run_overdue_ = 0;
  int occurrences_ = 0;
  int runs_ = 0;
  int checks_ = 0;
};

TEST_CASE("in a month, each problem is mailed promptly and at most twice a day, and nothing else") {
  SKIP_UNLESS(full_size());
  Fleet fleet;
  for (Time now = kMonth.begin; now < kMonth.end; ++now) fleet.step(now);
  MESSAGE(fleet.runs(), " runs and ", fleet.checks(), " checks");
  for (const Problem& problem : fleet.problems()) {
    const std::vector<Time>& mails = problem.mails;
    const Period& reportable = problem.reportable;
    MESSAGE(fmt::format("'{}' from day {}, for {} hours: {} mails", problem.text,
                        reportable.begin / kDay, (reportable.end - reportable.begin) / kHour,
                        mails.size()));
    CAPTURE(problem.text);
    REQUIRE_FALSE(mails.empty());
    CHECK(mails.front() - reportable.begin <= 30);
    for (std::size_t i = 0; i < mails.size(); ++i) {
      CAPTURE(mails[i]);
      const Time next = i + 1 < mails.size() ? mails[i + 1] : reportable.end;
      CHECK(next > mails[i]);
      CHECK(next - mails[i] <= kDay);
      if (i + 2 < mails.size()) CHECK(mails[i + 2] - mails[i] >= kDay);
    }
  }
}

TEST_CASE("in a month, a healthy fleet with retries, polls and deployments sends no mail") {
  SKIP_UNLESS(full_size());
  std::size_t size = 1;
  SUBCASE("one server") {}
  SUBCASE("three servers") {
    size = 3;
  }
  Quorum servers(size);
  VirtualTime time = remind::time_of(servers);
  const VirtualTime::Args check{"-q", "--history", "--overdue", "15m", "--remind", "12h"};
  const std::vector<VirtualTime::Args> lines{
      {"-q", "--schedule", "30 2 * * *", "nightly", "true"},
      {"-q", "--schedule", "30 2 * * *", "--attempts", "3", "-w", "2h", "backup", "true"},
      {"-q", "--schedule", "30 2 * * *", "--attempts", "3", "--max-delay", "1h", "vacuum", "true"}};
  std::string mails;
  const auto on_hosts = [&](const VirtualTime::Args& line) {
    for (const char* const host : {"web1", "web2", "web3"}) {
      time.host = host;
      const ProcessResult result = time.run(line);
      mails += result.out + result.err;
    }
  };

  for (Time now = 0; now < 30 * kDay; now += 6 * kHour) {
    time.advance_to(now * VirtualTime::kMinute);
    for (const VirtualTime::Args& line : lines) {
      if (now % kDay == 0 || &line == &lines.back()) on_hosts(line);
    }
    on_hosts({"-q", "--once-for", fmt::format("v{}", now), "nightly", "true"});
    if (now == 0) CHECK(contains(time.run(check).err, phrase::kNoEarlierState));

    time.advance_to((now + 20) * VirtualTime::kMinute);
    on_hosts(check);
  }
  CHECK(mails == "");
}

}  // namespace
}  // namespace redlock::test::month
