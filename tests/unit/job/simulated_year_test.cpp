// Simulates a year of 30 jobs on 12 hosts, and compares what a monitor reports with the rules of
// the manual (due_rules.h). The hosts use the program's schedule code, the operator its marks, and
// the monitor its merge; only the servers are models (stored_job.h).
//
// The result may differ from the rules only in these cases, which redlock-run-limits(7) lists:
//   (a) The schedule has changed, and no run has stored the new one yet.
//   (b) No run has stored a schedule yet.
//   (c) The schedule was changed back to an earlier one, and runs were refused around the change.
//   (d) After many failures in a row, an alarm names another due time.
//
// Clocks differ by a few seconds, so the order of events that are closer than that is undecidable.
// Such events do not occur: hosts start runs around second 0 of a minute, the operator acts at
// second 30, and runs end at second 15 or 45, or a second after their start.
#include <doctest/doctest.h>
#include <fmt/format.h>

#include <array>
#include <cstdlib>
#include <deque>
#include <map>
#include <queue>
#include <random>
#include <set>
#include <span>
#include <string>
#include <tuple>
#include <vector>

#include "job/job_state.h"
#include "job/missed_times.h"
#include "schedule/canonical_text.h"
#include "schedule/cron.h"
#include "schedule/occurrence.h"
#include "schedule/zone_name.h"
#include "support/base/wall_time.h"
#include "support/runner/seed.h"
#include "support/runner/test_size.h"
#include "unit/job/cron_times.h"
#include "unit/job/due_rules.h"
#include "unit/job/stored_job.h"
#include "unit/job/stored_pause.h"
#include "unit/schedule/civil_time.h"

namespace redlock::job::simulated_year {
namespace {

using store::RunState;
using test::DueRules;
using test::PauseCommand;
using test::StoredJob;
using test::StoredRun;
using Time = std::int64_t;

constexpr Time kMinute = 60;
constexpr Time kHour = 60 * kMinute;
constexpr Time kDay = 24 * kHour;
constexpr Time kYear = 365 * kDay;
constexpr Time kTolerance = 15 * kMinute;
constexpr Time kMaxSkew = 3;
/// The operands of --pause and --resume. The empty one stands for the name of the job.
constexpr std::array<const char*, 3> kGlobs = {"", "*", "j*"};

struct JobSpec {
  const char* schedule;
  const char* zone;
  /// The schedule with which it is replaced from time to time.
  const char* other_schedule;
  /// The longest normal run.
  Time took;
  /// Each start is delayed by up to this, in whole minutes.
  Time random_delay = 0;
  /// If not 0, the hosts start the job at this interval, and so retry it.
  Time poll = 0;
  bool always_fails = false;
  /// The zone of `other_schedule`, if it differs.
  const char* other_zone = nullptr;
};

constexpr const char* kBerlin = "Europe/Berlin";
constexpr const char* kNewYork = "America/New_York";
constexpr const char* kSydney = "Australia/Sydney";

constexpr std::array<JobSpec, 30> kJobs = {{
    {"*/5 1-3 * * 0", kBerlin, "*/10 8-10 * * 0,3", kMinute},
    {"*/10 * 1 * *", "UTC", "*/30 * * * 0", 8 * kMinute},
    {"*/15 9-17 * * 1", kNewYork, "0 9-17 * * 1-5", 2},
    {"*/30 1-3 * * *", "Australia/Lord_Howe", "15 * * * 0", 25 * kMinute},
    {"0 * * * 0,6", kBerlin, "0 */4 * * *", 40 * kMinute, 10 * kMinute},
    {"17 */6 * * *", "Asia/Kolkata", "47 */6 * * *", kMinute, 0, 0, true},
    {"*/20 1-3 * * 0,6", kNewYork, "0 1-3 * * *", 5 * kMinute},
    {"0 */2 * * *", kSydney, "0 */6 * * *", kHour, 5 * kMinute},
    {"0 8,9,20 * * *", "Europe/London", "0 7 * * *", 45 * kMinute},
    {"30 2 * * *", kBerlin, "30 14 * * *", 3 * kHour},
    {"30 2 * * *", kNewYork, "0 */4 * * *", 30 * kMinute, 10 * kMinute},
    {"30 1 * * *", kNewYork, "30 1 * * 0", 1},
    {"0 0 * * *", "America/Santiago", "0 0,12 * * *", 6 * kHour, 10 * kMinute},
    {"0 2 * * *", kBerlin, "0 2 * * *", 20 * kMinute, 0, 0, false, kNewYork},
    {"0 3 * * *", "UTC", "0 5 * * *", 40 * kMinute, 0, 0, true},
    {"0 4 * * *", kSydney, "0 16 * * *", kHour, 0, 3 * kHour},
    {"0 6 * * *", kBerlin, "0 6 * * 1-5", 10 * kMinute, 0, 4 * kHour, true},
    {"0 22 * * *", "CET-1CEST,M3.5.0,M10.5.0/3", "0 23 * * *", 20 * kHour},
    {"0 7 * * 1-5", kBerlin, "0 7 * * *", 10 * kMinute, 10 * kMinute},
    {"30 18 * * 1-5", kNewYork, "30 6,18 * * 1-5", 2 * kHour},
    {"0 9 * * 1,4", "Asia/Tokyo", "0 9 * * 2", kHour, 0, 6 * kHour},
    {"30 2 * * 0", kBerlin, "30 2 * * *", 8 * kHour},
    {"0 5 * * 6", kSydney, "0 5 * * 0", 2 * kDay, 10 * kMinute},
    {"0 1 1,15 * 5", "UTC", "0 1 * * 5", kHour},
    {"0 6 1 * *", kBerlin, "0 6 15 * *", 12},
    {"0 0 31 * *", kNewYork, "0 0 28-31 * *", 5 * kHour, 10 * kMinute},
    {"0 3 1 * *", "UTC", "0 3 * * 1", kHour, 0, 0, true},
    {"0 4 1 1,4,7,10 *", "Europe/London", "0 4 1 * *", kDay},
    {"0 0 1 1 *", kBerlin, "0 0 1 1,7 *", kHour},
    {"0 12 30 6 *", kSydney, "0 12 1 7 *", 3 * kDay, 10 * kMinute},
}};

class Dice {
 public:
  explicit Dice(std::uint64_t seed) : engine_(seed) {}
  /// Both ends are inclusive.
  Time between(Time low, Time high) {
    return low + static_cast<Time>(engine_() % static_cast<std::uint64_t>(high - low + 1));
  }
  bool one_in(Time count) { return between(1, count) == 1; }

 private:
  std::mt19937_64 engine_;
};

struct Host {
  Time skew = 0;
  /// It is dead for `outage` seconds in each `cycle`.
  Time cycle = 0;
  Time outage = 0;

  bool is_dead(Time time) const { return time % cycle < outage; }
  Time next_death(Time time) const { return time - (time % cycle) + cycle; }
};
using Hosts = std::array<Host, 12>;

/// A line of a crontab.
class Plan {
 public:
  Plan(const char* expression, const char* zone, Time begin)
      : times(expression, zone, begin),
        cron_(schedule::parse_cron(expression).value()),
        text_(schedule::canonical_text(cron_)),
        zone_name_(zone),
        zone_(schedule::shared_zone(zone).value()) {}

  /// Applies --schedule to `run`, as the program does.
  void add_schedule(StoredRun& run) {
    const WallTime now = from_unix(run.start + run.skew);
    const WallTime ahead = now + schedule::kLookAhead;
    if (ahead < last_.due || ahead >= last_.next_due)
      last_ = schedule::current_occurrence(cron_, zone_, now);
    run.occurrence = last_.id;
    run.details = {text_, zone_name_, last_.due, last_.next_due};
  }
  bool has_transition(Time from, Time until) const {
    return zone_(from_unix(from)) != zone_(from_unix(until));
  }

  /// When cron starts the job.
  test::CronTimes times;
  /// The time of the last run.
  Time last_time = 0;

 private:
  schedule::Expression cron_;
  std::string text_;
  std::string zone_name_;
  schedule::UtcOffset zone_;
  schedule::Occurrence last_;
};

/// How often each kind of check has occurred.
using Tally = std::map<std::string, int>;

/// One job with its hosts, servers and operator.
class World {
 public:
  World(std::size_t index, const Hosts& hosts, Dice& dice, Tally& tally, Time begin)
      : spec_(kJobs.at(index)),
        dice_(dice),
        tally_(tally),
        plans_{Plan(spec_.schedule, spec_.zone, begin),
               Plan(spec_.other_schedule, spec_.other_zone ? spec_.other_zone : spec_.zone, begin)},
        servers_(dice.one_in(3) ? 3 : 1),
        earliest_time_(
            std::min(plans_[0].times.last_until(begin), plans_[1].times.last_until(begin))),
        now_(begin) {
    const auto first = static_cast<std::size_t>(dice.between(0, 11));
    for (std::size_t i = 0; i <= index % 3; ++i) hosts_.push_back(hosts.at((first + i) % 12));
    tell([this](DueRules& rules) {
      rules.times = &plan().times;
      rules.first_time = earliest_time_;
    });
  }

  /// Runs until `end`, and for at least `min_times` scheduled times.
  void run(Time end, int min_times) {
    add_next_time();
    if (spec_.poll != 0) add(now_ - (now_ % spec_.poll) + spec_.poll - kMaxSkew, Step::poll);
    add_incident(now_ + kMinute);
    while (!has_failed_ && (now_ < end || time_count_ < min_times)) {
      const auto [time, step, argument] = steps_.top();
      steps_.pop();
      now_ = time;
      perform(step, argument);
    }
  }

 private:
  /// In the order in which they happen within a second.
  enum class Step { end, time, poll, start, incident, resume, check };

  void add(Time time, Step step, std::size_t argument = 0) { steps_.emplace(time, step, argument); }

  void perform(Step step, std::size_t argument) {
    account_for_endless_pause();
    if (step == Step::end) end_run();
    if (step == Step::time && argument == change_count_) reach_time();
    if (step == Step::poll) poll();
    if (step == Step::start) start_with_schedule(hosts_[argument]);
    if (step == Step::incident) cause_incident();
    if (step == Step::resume) change_pause({kGlobs.at(argument), now_});
    if (step == Step::check) check();
  }

  void note(std::string text) {
    trace_.emplace_back(now_, std::move(text));
    if (trace_.size() > 60) trace_.pop_front();
  }

  Plan& plan() { return plans_.at(change_count_ % 2); }
  bool is_paused() const { return now_ < servers_.front().pause_end(); }
  /// Checks are frequent only around incidents, to save time.
  bool is_watched() const { return now_ < watched_until_; }

  /// The last of three servers misses requests at times.
  std::span<StoredJob> reachable_servers() {
    return {servers_.data(), servers_.size() == 3 && now_ < stale_until_ ? 2 : servers_.size()};
  }

  Job read() const {
    JobCopies copies;
    for (const StoredJob& server : servers_) copies.push_back(server.read(now_));
    return test::merged(copies, config_, now_);
  }

  // The hosts.

  /// The step precedes the start on the earliest host.
  void add_next_time() {
    add(plan().times.first_after(now_ + kMaxSkew) - kMaxSkew, Step::time, change_count_);
  }

  void reach_time() {
    const Time time = now_ + kMaxSkew;
    const Time next = plan().times.first_after(time);
    add_next_time();
    ++time_count_;
    period_ = next - time;
    if (is_watched() || dice_.one_in(period_ < kDay ? 200 : 20) ||
        plan().has_transition(time - kHour, next + kHour)) {
      add(time + kTolerance + dice_.between(0, 1), Step::check);
      if (dice_.one_in(3)) add(dice_.between(time, next), Step::check);
    }
    start_on_hosts(time);
  }

  void poll() {
    start_on_hosts(now_ + kMaxSkew);
    add(now_ + spec_.poll, Step::poll);
  }

  void start_on_hosts(Time time) {
    for (std::size_t i = 0; i < hosts_.size(); ++i) {
      Time delay = kMinute * dice_.between(0, spec_.random_delay / kMinute);
      if (now_ < late_until_) delay += kMinute * dice_.between(1, 30);
      add(time - hosts_[i].skew + delay + dice_.between(0, 1), Step::start, i);
    }
  }

  void start_with_schedule(const Host& host) {
    if (host.is_dead(now_) || now_ < stopped_until_) return;
    StoredRun run{.start = now_, .skew = host.skew, .is_late = now_ < late_until_};
    plan().add_schedule(run);
    const Time time = plan().times.last_until(now_ + kMaxSkew);
    // Cron does not start a job with a wildcard for the times that a transition skips. A late start
    // would belong to them, and so to no scheduled time.
    if (run.details.due != from_unix(time) && plan().has_transition(time, now_ + kMaxSkew)) return;
    const bool has_started = start(std::move(run), host);
    if (has_started) {
      started_times_.insert(time);
      const DueRules::Run holder{.start = last_start_, .time = time};
      tell([&holder](DueRules& rules) { rules.lock_holder = holder; });
    }
    account_for_stored_schedule(time, has_started);
  }

  /// Returns whether the run has got the lock.
  bool start(StoredRun run, const Host& host) {
    run.number = ++run_count_;
    const Time took = dice_.between(1, spec_.took) + hang_;
    run.end = took < 20 ? now_ + 1 : now_ + took - ((now_ + took) % 30) + 45;
    if (spec_.always_fails || now_ < failing_until_ || dice_.one_in(100))
      run.result = RunState::failure;
    if (run.end > host.next_death(now_) || crashes_) run.result = RunState::running;

    const auto stored = std::make_shared<const StoredRun>(std::move(run));
    std::vector<StoredJob*> granting;
    for (StoredJob& server : reachable_servers()) {
      if (server.acquire(stored)) granting.push_back(&server);
    }
    if (granting.size() <= servers_.size() / 2) {
      for (StoredJob* server : granting) server->cancel(stored);
      if (is_watched()) note(fmt::format("refused '{}'", stored->occurrence));
      return false;
    }
    if (is_watched() || period_ >= kDay || stored->result != RunState::success) {
      note(fmt::format("start '{}' of {} s, result {}", stored->occurrence, stored->end - now_,
                       static_cast<int>(stored->result)));
    }
    hang_ = 0;
    crashes_ = false;
    running_ = stored;
    granting_ = std::move(granting);
    last_start_ = now_ + kMaxSkew;
    add(stored->end, Step::end);
    if (is_watched() && dice_.one_in(2)) add(dice_.between(now_, stored->end), Step::check);
    return true;
  }

  void end_run() {
    const StoredJob::RunPointer run = std::exchange(running_, nullptr);
    for (StoredJob& server : reachable_servers()) {
      if (run->result != RunState::running && std::ranges::contains(granting_, &server))
        server.release(run);
    }
    const bool is_success = run->result == RunState::success;
    if (is_watched() && !is_success) add(now_, Step::check);
    if (!run->occurrence.empty()) ++starts_since_success_;
    if (!truth_.lock_holder) return;

    tell([&](DueRules& rules) {
      const DueRules::Run holder = std::exchange(rules.lock_holder, std::nullopt).value();
      rules.failures.push_back(holder);
      if (!is_success) return;
      rules.last_success = std::max(now_, holder.start);
      rules.failures.clear();
    });
    if (!is_success) return;

    starts_since_success_ = 0;
    has_refusal_ = false;
  }

  // The operator.

  void add_incident(Time time) { add(time - (time % kMinute) + kMinute + 30, Step::incident); }

  Time some_periods(Time count) {
    return kMinute * dice_.between(1, std::min(count * period_, 300 * kDay) / kMinute);
  }

  void cause_incident() {
    const Time span = some_periods(4);
    const Time choice = dice_.between(0, 18);
    note(fmt::format("incident {} of {} s", choice, span));
    watched_until_ = now_ + std::min(span + (3 * period_), 40 * period_) + kTolerance;
    if (choice <= 1) stopped_until_ = now_ + span;
    if (choice == 2) failing_until_ = now_ + (dice_.one_in(8) ? 80 * period_ : span);
    if (choice == 3) hang_ = std::min(span, 30 * kDay);
    if (choice == 4) crashes_ = true;
    if (choice == 5) stale_until_ = now_ + (span * dice_.between(1, 10));
    if (choice == 6) late_until_ = now_ + (span * dice_.between(1, 3));
    if (choice == 7) change_schedule();
    if (choice == 8) start_with_schedule(hosts_.front());
    if (choice == 9 || choice == 10) start_without_schedule("");
    if (choice == 11) start_without_schedule(fmt::format("v{}", run_count_));
    if (choice == 12 || choice == 13) pause(0, span);
    if (choice == 13 || choice == 18) acknowledge();
    if (choice >= 14 && choice <= 17) pause(dice_.one_in(3) ? 2 : 1, span);
    add(now_, Step::check);
    Time next = now_ + some_periods(dice_.one_in(2) ? 1 : 3);
    if (dice_.one_in(period_ < kDay ? 8 : 12))
      next += dice_.between(0, test::full_or_quick(60 * kDay, period_));
    // Shortly before or after a scheduled time, more can go wrong.
    if (dice_.one_in(3)) {
      const Time time = plan().times.first_after(next);
      next = std::max(now_, time + dice_.between(-spec_.took, spec_.took + kTolerance));
    }
    add_incident(next);
  }

  /// Often a late run follows at once, which stores the schedule but starts nothing.
  void change_schedule() {
    if (!is_schedule_stored_) return;
    ++change_count_;
    add_next_time();
    is_schedule_stored_ = false;
    tell([this](DueRules& rules) { rules.times = &plan().times; });
    if (dice_.one_in(3)) late_until_ = now_ + some_periods(8);
  }

  /// `once_for` is empty for a run without an occurrence.
  void start_without_schedule(std::string once_for) {
    const Host& host = hosts_.front();
    if (!host.is_dead(now_))
      start({.start = now_, .skew = host.skew, .occurrence = std::move(once_for)}, host);
  }

  /// `glob` is an index of kGlobs.
  void pause(std::size_t glob, Time span) {
    if (dice_.one_in(3)) span = kMinute * dice_.between(1, 30);
    const bool is_endless = dice_.one_in(6);
    change_pause({kGlobs.at(glob), now_, is_endless ? test::kEndless : now_ + span});
    // Some of these find that the pause has expired, and then end that of another pattern.
    if (is_endless || dice_.one_in(2))
      add(now_ + (kMinute * dice_.between(0, span * 5 / 4 / kMinute)), Step::resume, glob);
  }

  void change_pause(const PauseCommand& command) {
    const bool was_paused = is_paused();
    const bool has_record = servers_.front().has_record();
    const admin::PauseTarget target = command.target(read());
    for (StoredJob& server : reachable_servers()) command.execute(server, target);
    if (!was_paused && !is_paused()) return;
    note(fmt::format("{} '{}', {} left", command.resumes() ? "resume" : "pause", command.glob,
                     servers_.front().pause_left(now_).ms() / 1000));
    if (!was_paused) paused_since_ = now_;
    account_for_pause(has_record);
    if (servers_.front().pause_end() != test::kEndless) add(pause_end(), Step::check);
  }

  void acknowledge() {
    const Job job = read();
    for (StoredJob& server : reachable_servers()) test::acknowledge(job, server);
    note("acknowledge");

    // Only a time that is due is acknowledged. Cases (a) to (c) can change whether there is one.
    const bool may_be_due = !is_schedule_stored_ || strictest_.due() <= now_;
    const bool must_be_due = is_schedule_stored_ && most_lenient_.due() <= now_;
    if (truth_.due() <= now_) truth_.acknowledge(now_);
    if (may_be_due) most_lenient_.acknowledge(now_);
    if (must_be_due) strictest_.acknowledge(now_);
  }

  // The oracles.

  template <class Event>
  void tell(const Event& event) {
    for (DueRules* rules : {&truth_, &strictest_, &most_lenient_}) event(*rules);
  }

  /// An endless pause has lasted until now.
  Time pause_end() const {
    const Time end = servers_.front().pause_end();
    return end == test::kEndless ? now_ : std::max(end, now_);
  }

  /// Tells the oracles of a change of the pause. Without `has_mark`, case (b) applies.
  void account_for_pause(bool has_mark) {
    truth_.pauses[paused_since_] = most_lenient_.pauses[paused_since_] = pause_end();
    is_pause_marked_ = has_mark;
    if (has_mark) {
      strictest_.pauses[paused_since_] = pause_end();
    } else {
      most_lenient_.acknowledged = last_unmarked_pause_ = now_;
    }
  }

  /// Tells the oracles that a run for `time` has stored the current schedule.
  void account_for_stored_schedule(Time time, bool has_started) {
    // Case (b): a pause without a mark is known up to the last run that it has refused.
    if (is_paused() && !is_pause_marked_ && time >= paused_since_)
      strictest_.pauses[paused_since_] = time;
    // Case (a): a refused run writes nothing if another has had the same schedule and time.
    const bool is_repeat = std::exchange(plan().last_time, time) == time && !has_started;
    if (!is_repeat && !std::exchange(is_schedule_stored_, true)) {
      note("schedule stored");
      const Time first = has_started ? time : plan().times.first_after(time);
      tell([first](DueRules& rules) { rules.first_time = first; });
      // Case (c): the mark has dropped the past pauses without a time of the other schedule.
      std::erase_if(strictest_.pauses, [this](const auto& pause) { return pause.second < now_; });
    }
    // Case (c).
    if (!has_started) has_refusal_ = true;
    if (has_refusal_ && change_count_ > 1) strictest_.first_time = earliest_time_;
  }

  void account_for_endless_pause() {
    if (servers_.front().pause_end() != test::kEndless) return;
    truth_.pauses[paused_since_] = most_lenient_.pauses[paused_since_] = now_;
    if (is_pause_marked_) strictest_.pauses[paused_since_] = now_;
  }

  // The monitor.

  void check() {
    // Cases (a) and (b).
    if (!is_schedule_stored_) {
      ++tally_["schedule not stored"];
      return;
    }
    const Job job = read();
    std::string fault = job.schedule ? find_wrong_due_time(job) : "no schedule";
    if (fault.empty() && dice_.one_in(4)) fault = find_wrong_listing(job);
    if (fault.empty()) return;
    has_failed_ = true;
    note(fault);
    std::string text =
        fmt::format("'{}' or '{}' in {}, now plan {}, on {} servers", spec_.schedule,
                    spec_.other_schedule, spec_.zone, change_count_ % 2, servers_.size());
    for (const auto& [time, line] : trace_)
      text += fmt::format("\n{}:{:02} {}", test::format_utc(time), time % kMinute, line);
    FAIL_CHECK(text);
  }

  /// Describes the fault; empty if there is none.
  std::string find_wrong_due_time(const Job& job) {
    const Time expected = truth_.due();
    const Time earliest = std::min(expected, strictest_.due());
    const Time latest = std::max(expected, most_lenient_.due());
    const Time due = to_unix(job.schedule->due);
    const bool is_alarm = due + kTolerance < now_;
    const char* const activity = is_paused() ? "paused" : (running_ ? "running" : "idle");
    ++tally_[fmt::format("{}, {}", activity, is_alarm ? "overdue" : "not overdue")];
    if (is_alarm != (expected + kTolerance < now_)) ++tally_["excused by cases (b) and (c)"];
    // Case (d): the later failures have displaced the first from the record.
    const bool is_displaced = starts_since_success_ >= StoredJob::kRecordLines / 2 && is_alarm &&
                              earliest + kTolerance < now_;
    if ((due < earliest || due > latest) && !is_displaced) {
      return fmt::format("due at {}, but expected {} (from {} to {})", test::format_utc(due),
                         test::format_utc(expected), test::format_utc(earliest),
                         test::format_utc(latest));
    }
    if (is_overdue(job, kDefaultTolerance) != (is_alarm ? Answer::yes : Answer::no))
      return "the answer of --overdue does not follow from the due time";
    const JobState state = state_of(job, kDefaultTolerance);
    const bool is_bad = state == JobState::missed || state == JobState::failed;
    const bool fits =
        is_paused() ? state == JobState::paused : (is_alarm ? is_bad : state != JobState::missed);
    return fits ? "" : fmt::format("the state is {}", name_of(state));
  }

  /// The mark lists only the last 32 pauses. Returns when they begin, or 0 if there are no others.
  Time oldest_logged_pause() const {
    return truth_.pauses.size() <= 32 ? 0 : std::prev(truth_.pauses.end(), 32)->first;
  }

  /// As find_wrong_due_time(), for the missed and skipped times.
  std::string find_wrong_listing(const Job& job) {
    test::CronTimes& times = plan().times;
    const Time latest = times.last_until(now_);
    // The times before the last change of the schedule were those of the other plan.
    const Time checked_from = std::max(truth_.first_time, oldest_logged_pause());
    bool is_latest_skipped = false;
    for (const MissedTimes& gap : missed_times(job, kDefaultTolerance)) {
      ++tally_[gap.is_paused ? "listed as skipped" : "listed as missed"];
      if (gap.is_paused && to_unix(gap.last) == latest) is_latest_skipped = true;
      Time count = 0;
      for (Time time = times.first_after(to_unix(gap.first) - 1); time <= to_unix(gap.last);
           time = times.first_after(time)) {
        ++count;
        if (time < checked_from) continue;
        // A pause without a mark may be known only in part, or excuse an earlier time.
        const bool is_right = gap.is_paused ? truth_.is_paused(time) || time < last_unmarked_pause_
                                            : !strictest_.is_paused(time);
        if (is_right && !started_times_.contains(time)) continue;
        return fmt::format("{} is listed as {}{}", test::format_utc(time),
                           gap.is_paused ? "skipped" : "missed", is_right ? ", but was run" : "");
      }
      if (count != gap.count)
        return "wrong count of times from " + test::format_utc(to_unix(gap.first));
    }
    const Time unlisted_until =
        std::max({last_start_, truth_.last_success, truth_.first_time - 1, last_unmarked_pause_});
    if (strictest_.is_paused(latest) && latest > unlisted_until && !is_latest_skipped &&
        job.last_run() != nullptr)
      return test::format_utc(latest) + " is not listed as skipped";
    return "";
  }

  const JobSpec& spec_;
  Dice& dice_;
  Tally& tally_;
  const config::Config config_ = {};
  std::array<Plan, 2> plans_;
  std::vector<StoredJob> servers_;
  std::vector<Host> hosts_;
  using Entry = std::tuple<Time, Step, std::size_t>;
  std::priority_queue<Entry, std::vector<Entry>, std::greater<>> steps_;
  std::deque<std::pair<Time, std::string>> trace_;
  bool has_failed_ = false;

  /// No run is for an earlier time.
  const Time earliest_time_;
  Time now_;
  Time period_ = kHour;
  int time_count_ = 0;
  std::uint32_t run_count_ = 0;
  /// How often the schedule has changed.
  std::size_t change_count_ = 0;
  StoredJob::RunPointer running_;
  /// The servers that have given it the lock.
  std::vector<StoredJob*> granting_;

  Time watched_until_ = 0;
  Time stopped_until_ = 0;
  Time failing_until_ = 0;
  /// Until then, runs start late and --max-delay refuses them.
  Time late_until_ = 0;
  Time stale_until_ = 0;
  Time hang_ = 0;
  bool crashes_ = false;
  Time paused_since_ = 0;

  /// The other two differ from `truth_` only in cases (b) and (c), and bound the permitted results.
  DueRules truth_;
  DueRules strictest_;
  DueRules most_lenient_;
  bool is_schedule_stored_ = false;
  bool is_pause_marked_ = false;
  /// A run has been refused since the last success that has stored a schedule.
  bool has_refusal_ = false;
  /// When a pause was last changed without a mark.
  Time last_unmarked_pause_ = 0;
  std::size_t starts_since_success_ = 0;
  Time last_start_ = 0;
  /// The scheduled times for which a run has started.
  std::set<Time> started_times_;
};

TEST_CASE("in a simulated year, the due time and the listed times follow the four rules") {
  Dice dice(test::test_seed());
  Hosts hosts;
  for (Host& host : hosts) {
    host = {.skew = dice.between(-kMaxSkew, kMaxSkew),
            .cycle = dice.between(40 * kDay, 200 * kDay),
            .outage = dice.between(kHour, 3 * kDay)};
  }
  // Europe changes its clocks in the following night.
  const Time begin = test::parse_utc("2027-03-27T20:00");
  Tally tally;
  for (std::size_t i = 0; i < kJobs.size(); ++i)
    World(i, hosts, dice, tally, begin).run(begin + test::full_or_quick(kYear, kDay / 2), 25);
  std::string summary;
  for (const auto& [kind, count] : tally) summary += fmt::format("\n{:7} {}", count, kind);
  MESSAGE(summary);
  for (const char* activity : {"idle", "running", "paused"}) {
    for (const char* answer : {"overdue", "not overdue"})
      CHECK_MESSAGE(tally[fmt::format("{}, {}", activity, answer)] > 0, summary);
  }
  CHECK(tally["listed as missed"] > 0);
  CHECK(tally["listed as skipped"] > 0);
}

}  // namespace
}  // namespace redlock::job::simulated_year
