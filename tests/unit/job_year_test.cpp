// Simulates a year of 30 jobs on 12 hosts, and compares what a monitor reports with what has
// happened. The hosts use the real schedule code, and the monitor the real merge. The constants of
// type Reason are all the permitted differences; the manual must list each.
#include <doctest/doctest.h>
#include <fmt/format.h>

#include <array>
#include <cstdlib>
#include <list>
#include <map>
#include <queue>
#include <random>
#include <string>
#include <tuple>
#include <vector>

#include "job/job_state.h"
#include "schedule/canonical_text.h"
#include "schedule/cron.h"
#include "schedule/occurrence.h"
#include "support/seed.h"
#include "support/test_size.h"
#include "unit/civil_time.h"
#include "unit/owed_times.h"
#include "unit/stored_job.h"

TEST_SUITE_BEGIN("job.year");

namespace redlock::job::simulated_year {
namespace {

using store::RunState;
using test::OwedTimes;
using test::StoredJob;
using test::StoredRun;
using Kind = OwedTimes::Kind;
using Owed = OwedTimes::Owed;
using Time = std::int64_t;
using Reason = const char*;

// False alarms.
constexpr Reason kOldSchedule = "no run has stored the changed schedule yet";
constexpr Reason kUnmarkedPause = "a pause has left no mark";
constexpr Reason kExpiredSuccess = "the history with a manual success has expired";
// Misses that are not reported, or one period later.
constexpr Reason kUnknownSchedule = "the schedule was not stored at that time";
constexpr Reason kBeforePause = "not started before a pause, or acknowledged by it";
constexpr Reason kBeforeRefusal = "never started, and a pause has refused a later run";
constexpr Reason kBeforeFirstRun = "never started, and no success has stored this schedule";
constexpr Reason kExpiredRecord = "the record has expired";

constexpr Time kMinute = 60;
constexpr Time kHour = 60 * kMinute;
constexpr Time kDay = 24 * kHour;
constexpr Time kYear = 365 * kDay;
constexpr Time kTolerance = kDefaultTolerance.ms() / 1000;
constexpr Time kNever = OwedTimes::kNever;
constexpr Time kMaxSkew = 3;
constexpr std::size_t kAttempts = 3;

struct JobSpec {
  const char* schedule;
  const char* zone;
  /// The schedule with which it is replaced from time to time.
  const char* other_schedule;
  /// The longest normal run.
  Time took;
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
    {"*/5 6-23 * * *", kBerlin, "*/10 8-18 * * *", kMinute},
    {"*/10 * * * *", "UTC", "*/30 * * * *", 8 * kMinute},
    {"*/15 9-17 * * 1-5", kNewYork, "0 9-17 * * 1-5", 2},
    {"*/30 * * * *", "Australia/Lord_Howe", "15 * * * *", 25 * kMinute},
    {"0 * * * *", kBerlin, "0 */4 * * *", 40 * kMinute, 10 * kMinute},
    {"17 * * * *", "Asia/Kolkata", "47 * * * *", kMinute, 0, 0, true},
    {"*/20 1-3 * * *", kNewYork, "0 1-3 * * *", 5 * kMinute},
    {"0 */6 * * *", kSydney, "0 */2 * * *", kHour, 5 * kMinute},
    {"0 8,9,20 * * *", "Europe/London", "0 7 * * *", 45 * kMinute},
    {"30 2 * * *", kBerlin, "30 14 * * *", 3 * kHour},
    {"30 2 * * *", kNewYork, "0 * * * *", 30 * kMinute, 10 * kMinute},
    {"30 1 * * *", kNewYork, "30 1 * * 0", 1},
    {"0 0 * * *", "America/Santiago", "0 0,12 * * *", 6 * kHour, 10 * kMinute},
    {"0 2 * * *", kBerlin, "0 2 * * *", 20 * kMinute, 0, 0, false, kNewYork},
    {"0 3 * * *", "UTC", "0 5 * * *", 40 * kMinute, 0, 0, true},
    {"0 4 * * *", kSydney, "0 16 * * *", kHour, 0, 30 * kMinute},
    {"0 6 * * *", kBerlin, "0 6 * * 1-5", 10 * kMinute, 0, kHour, true},
    {"0 22 * * *", "CET-1CEST,M3.5.0,M10.5.0/3", "0 23 * * *", 20 * kHour},
    {"0 7 * * 1-5", kBerlin, "0 7 * * *", 10 * kMinute, 10 * kMinute},
    {"30 18 * * 1-5", kNewYork, "30 6,18 * * 1-5", 2 * kHour},
    {"0 9 * * 1,4", "Asia/Tokyo", "0 9 * * 2", kHour, 0, kHour},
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
  /// Runs version 1.0.0.
  bool is_old = false;
  /// It is dead for `outage` seconds in each `cycle`.
  Time cycle = 0;
  Time outage = 0;

  bool is_dead(Time time) const { return time % cycle < outage; }
  Time next_death(Time time) const { return time - (time % cycle) + cycle; }
};
using Hosts = std::array<Host, 12>;

/// A command line with --schedule.
class Plan {
 public:
  Plan(const char* expression, const char* zone)
      : cron_(schedule::parse_cron(expression).value()),
        text_(schedule::canonical_text(cron_)),
        zone_name_(zone),
        zone_(schedule::shared_zone(zone).value()) {}

  /// For a start at `time`, by the host's clock.
  const schedule::Occurrence& at(Time time) {
    const Time ahead = time + schedule::kLookAheadSeconds;
    if (ahead < last_.due || ahead >= last_.next_due)
      last_ = schedule::current_occurrence(cron_, zone_, time);
    return last_;
  }
  store::StartDetails details(Time time) {
    return {text_, zone_name_, at(time).due, at(time).next_due};
  }
  bool has_transition(Time from, Time until) const { return zone_(from) != zone_(until); }

 private:
  schedule::Expression cron_;
  std::string text_;
  std::string zone_name_;
  schedule::UtcOffset zone_;
  schedule::Occurrence last_;
};

/// How often each outcome of a check has occurred.
using Tally = std::map<std::string, int>;

/// One job with its hosts, servers and operator.
class World {
 public:
  World(std::size_t index, const Hosts& hosts, Dice& dice, Tally& tally)
      : spec_(kJobs.at(index)),
        dice_(dice),
        tally_(tally),
        plans_{Plan(spec_.schedule, spec_.zone),
               Plan(spec_.other_schedule, spec_.other_zone ? spec_.other_zone : spec_.zone)},
        servers_(dice.one_in(3) ? 3 : 1) {
    const auto first = static_cast<std::size_t>(dice.between(0, 11));
    for (std::size_t i = 0; i <= index % 3; ++i) hosts_.push_back(hosts.at((first + i) % 12));
    // A job that only version 1.0.0 runs is not monitored.
    if (hosts_.size() == 1) hosts_.front().is_old = false;
  }

  /// Runs until `end`, and for at least `min_times` scheduled times.
  void run(Time begin, Time end, int min_times) {
    now_ = begin;
    plan_time(0);
    if (spec_.poll != 0) add(begin - (begin % spec_.poll) + spec_.poll - kMaxSkew, Step::poll);
    add_incident(begin + kMinute);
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
  enum class Pause { name, pattern, old_version };

  void add(Time time, Step step, std::size_t argument = 0) { steps_.emplace(time, step, argument); }

  void perform(Step step, std::size_t argument) {
    if (step == Step::end) end_run();
    if (step == Step::time) reach_time(argument);
    if (step == Step::poll) poll();
    if (step == Step::start) start(hosts_[argument]);
    if (step == Step::incident) cause_incident();
    if (step == Step::resume && is_paused()) resume();
    if (step == Step::check) check();
  }

  void note(const std::string& text) {
    trace_.push_back(fmt::format("{}:{:02} {}", test::format_utc(now_), now_ % kMinute, text));
    if (trace_.size() > 40) trace_.pop_front();
  }

  bool is_paused() const { return now_ < paused_until_; }
  bool is_watched() const { return now_ < watched_until_; }

  /// The last of three servers misses requests at times.
  template <class Write>
  void write(const Write& apply) {
    const std::size_t count = now_ < stale_until_ ? 2 : 3;
    for (std::size_t i = 0; i < std::min(count, servers_.size()); ++i) apply(servers_[i]);
  }

  Job read() const {
    JobCopies copies;
    for (const StoredJob& server : servers_) copies.push_back(server.read(now_));
    return test::merged(copies, config_, now_);
  }

  // The hosts.

  /// Both plans have their steps all the time, slightly before the earliest host.
  void plan_time(std::size_t plan) {
    if (std::exchange(has_step_.at(plan), true)) return;
    add(plans_.at(plan).at(now_).next_due - schedule::kLookAheadSeconds, Step::time, plan);
  }

  void reach_time(std::size_t plan) {
    has_step_.at(plan) = false;
    if (plan != plan_ && plan != stored_plan_) return;
    plan_time(plan);
    const Time due = plans_.at(plan).at(now_).due;
    const Time next = plans_.at(plan).at(now_).next_due;
    if (plans_.at(plan).has_transition(due - kHour, next + kHour) ||
        dice_.one_in(next - due < kDay ? 1000 : 10) || is_watched() ||
        (owed_.size() > 0 && owed_.size() < 4)) {
      add(due + kTolerance, Step::check);
      add(due + kTolerance + 1, Step::check);
      add(dice_.between(due, next), Step::check);
    }
    if (plan != plan_) return owed_.add_unless_owed(due, {next, Kind::documented, kOldSchedule});
    ++time_count_;
    period_ = next - due;
    if (!is_paused()) {
      owe(due, {next});
    } else if (!is_pause_marked_) {
      owed_.add(due, {next, Kind::documented, kUnmarkedPause});
    }
    start_on_hosts(due);
  }

  void poll() {
    start_on_hosts(now_ + kMaxSkew);
    add(now_ + spec_.poll, Step::poll);
  }

  void start_on_hosts(Time time) {
    for (std::size_t i = 0; i < hosts_.size(); ++i)
      add(time - hosts_[i].skew + dice_.between(0, spec_.random_delay + 1), Step::start, i);
  }

  void start(const Host& host) {
    if (host.is_dead(now_) || now_ < stopped_until_) return;
    forget_expired();
    const schedule::Occurrence occurrence = plans_.at(plan_).at(now_ + host.skew);
    StoredRun run{.start = now_, .skew = host.skew, .occurrence = occurrence.id};
    if (!host.is_old) run.details = plans_.at(plan_).details(now_ + host.skew);
    const bool is_done = servers_.front().is_done(occurrence.id);
    if (!is_paused() && !running_ && !is_done &&
        servers_.front().start_count(occurrence.id) < kAttempts) {
      if (!host.is_old) store_plan(occurrence.due);
      if (!has_success_schedule_)
        owed_.add_unless_owed(occurrence.due,
                              {occurrence.next_due, Kind::optional, kUnknownSchedule});
      excuse_times_before(occurrence.due);
      return begin_run(std::move(run), host, occurrence);
    }
    bool has_mark = false;
    write([&](StoredJob& server) {
      const bool is_marked = server.refuse(run, is_paused());
      if (&server == &servers_.front()) has_mark = is_marked;
    });
    if (has_mark) {
      const bool is_started = servers_.front().start_count(occurrence.id) > 0;
      const Time from = is_started ? occurrence.due : std::max(now_, occurrence.due + 1);
      store_plan(from);
      excuse_times_before(from);
    }
    // After a change of the zone, the ID may be that of an earlier time.
    if (is_done) owed_.succeed(occurrence.due);
    if (is_paused()) excuse_refusal(occurrence.due, has_mark);
  }

  void begin_run(StoredRun run, const Host& host, const schedule::Occurrence& occurrence) {
    run.number = ++run_count_;
    run.end = now_ + dice_.between(1, spec_.took) + std::exchange(hang_, 0);
    if (spec_.always_fails || now_ < failing_until_ || dice_.one_in(100))
      run.result = RunState::failure;
    if (run.end > host.next_death(now_) || std::exchange(crashes_, false)) {
      run.end = std::min(run.end, host.next_death(now_));
      run.result = RunState::running;
    }
    if (is_watched() || period_ >= kHour) {
      note(fmt::format("start '{}' of {} s, result {}, old {}", run.occurrence, run.end - now_,
                       static_cast<int>(run.result), host.is_old));
    }
    if (run.details.schedule.empty() && !run.occurrence.empty()) ++old_starts_;
    running_ = std::make_shared<const StoredRun>(std::move(run));
    running_for_ = occurrence;
    write([this](StoredJob& server) { server.acquire(running_); });
    add(running_->end, Step::end);
    if (is_watched()) add(dice_.between(now_, running_->end), Step::check);
  }

  void end_run() {
    const StoredJob::RunPointer run = std::exchange(running_, nullptr);
    if (run->result != RunState::running) write([&](StoredJob& server) { server.release(run); });
    if (is_watched()) add(now_, Step::check);
    if (run->result == RunState::success) {
      owed_.succeed(std::max(now_, running_for_.due));
      is_success_manual_ = run->occurrence.empty();
      if (!is_success_manual_) has_success_schedule_ = !run->details.schedule.empty();
      has_lost_success_ = false;
    } else if (!run->occurrence.empty()) {
      Owed owed{.next = running_for_.next_due, .has_failed = true};
      // The record has no end for a host that has died, or for version 1.0.0.
      const bool has_end = run->result != RunState::running && !run->details.schedule.empty();
      // Only the skew can make a later run appear to be acknowledged.
      if (run->start >= acknowledged_at_ &&
          acknowledged_at_ + kMaxSkew >= (has_end ? run->end : run->start))
        owed = {owed.next, Kind::optional, kBeforePause};
      owe(running_for_.due, owed);
    }
  }

  // The oracle.

  void owe(Time time, Owed owed) {
    if (time < stored_from_) {
      owed = {owed.next, Kind::optional, kUnknownSchedule, owed.has_failed};
    }
    owed_.add(time, owed);
  }

  template <class Predicate>
  void make_optional(Reason reason, const Predicate& applies) {
    owed_.update([&](Time time, Owed& owed) {
      if (owed.kind == Kind::required && applies(time, owed))
        owed = {owed.next, Kind::optional, reason, owed.has_failed};
      return true;
    });
  }

  /// A run for `due` has stored the current schedule.
  void store_plan(Time due) {
    old_starts_ = 0;
    if (stored_from_ != kNever) return;
    note("schedule stored");
    stored_plan_ = plan_;
    stored_from_ = due;
    // Version 1.0.0 does not store for which time a run has failed, so the new schedule decides.
    std::vector<Time> failures;
    owed_.update([&](Time time, Owed& owed) {
      if (owed.has_failed) failures.push_back(time);
      if (time < due) owed.next = std::min(owed.next, due);
      if (time >= std::max(due, changed_at_) && owed.reason == kUnknownSchedule)
        owed.kind = Kind::required;
      return owed.reason != kOldSchedule;
    });
    for (const Time time : failures) {
      const schedule::Occurrence& occurrence = plans_.at(plan_).at(time);
      owed_.add_unless_owed(occurrence.due,
                            {occurrence.next_due, Kind::optional, kUnknownSchedule});
    }
  }

  void excuse_times_before(Time first_run) {
    make_optional(kBeforeFirstRun, [&](Time time, const Owed& owed) {
      return !has_success_schedule_ && time < first_run && !owed.has_failed;
    });
  }

  void lose_plan(Reason reason) {
    stored_from_ = kNever;
    make_optional(reason, [](Time, const Owed&) { return true; });
  }

  void forget_expired() {
    const StoredJob& server = servers_.front();
    if (is_success_manual_ && !server.has_history(now_)) has_lost_success_ = true;
    if (stored_from_ == kNever) return;
    if (!server.has_record(now_)) lose_plan(kExpiredRecord);
    if (old_starts_ >= StoredJob::kRecordIds) lose_plan(kUnknownSchedule);
  }

  void excuse_refusal(Time due, bool has_mark) {
    if (has_mark)
      make_optional(kBeforeRefusal, [](Time, const Owed& owed) { return !owed.has_failed; });
    owed_.update([&](Time time, Owed& owed) {
      if (has_mark && owed.reason == kUnmarkedPause) return false;
      if (time != due || servers_.front().start_count(plans_.at(plan_).at(due).id) > 0) return true;
      if (time + kTolerance < paused_at_) return true;
      owed = {owed.next, Kind::documented, kUnmarkedPause};
      return !has_mark && !is_pause_marked_;
    });
  }

  /// When the run that holds the lock has started; its scheduled time if it was early.
  std::optional<Time> running_since() const {
    if (!running_) return std::nullopt;
    return running_->occurrence.empty() ? running_->start - kMaxSkew : running_for_.due;
  }

  // The operator.

  /// The operator acts in the middle of a minute, so that the skew cannot reverse an order.
  void add_incident(Time time) { add(time - (time % kMinute) + kMinute + 30, Step::incident); }

  Time some_periods(Time count) {
    return kMinute * dice_.between(1, std::min(count * period_, 300 * kDay) / kMinute);
  }

  void cause_incident() {
    const Time span = some_periods(4);
    const Time choice = dice_.between(0, 13);
    note(fmt::format("incident {} of {} s", choice, span));
    watched_until_ = now_ + span + (3 * period_) + kTolerance;
    forget_expired();
    if (choice <= 1) stopped_until_ = now_ + span;
    if (choice == 2) failing_until_ = now_ + (dice_.one_in(8) ? 80 * period_ : span);
    if (choice == 3) hang_ = std::min(span, 30 * kDay);
    if (choice == 4) crashes_ = true;
    if (choice == 5) stale_until_ = now_ + (span * dice_.between(1, 10));
    if (choice == 6) change_schedule();
    if (choice == 7 || choice == 8) start_manually();
    if (choice == 9) pause(Pause::name, span);
    if (choice == 10) pause(Pause::old_version, span);
    if (choice == 11) pause(Pause::pattern, span);
    if (choice >= 12) pause(Pause::pattern, kMinute * dice_.between(1, 30));
    Time next = now_ + some_periods(3);
    if (dice_.one_in(4)) next += dice_.between(0, test::full_or_quick(60 * kDay, period_));
    // Shortly before or after a scheduled time, more can go wrong.
    if (dice_.one_in(3)) {
      const Time due = plans_.at(plan_).at(next).next_due;
      next = std::max(now_, due + dice_.between(-spec_.took, spec_.took + kTolerance));
    }
    add_incident(next);
  }

  void change_schedule() {
    if (stored_from_ == kNever || running_) return;
    plan_ = 1 - plan_;
    changed_at_ = now_;
    has_success_schedule_ = false;
    plan_time(plan_);
    lose_plan(kUnknownSchedule);
  }

  /// With the command line of the crontab, or without --schedule.
  void start_manually() {
    const Host& host = hosts_.front();
    if (dice_.one_in(3)) return start(host);
    if (!running_ && !is_paused() && !host.is_dead(now_))
      begin_run({.start = now_, .skew = host.skew}, host, {});
  }

  void pause(Pause kind, Time span) {
    if (is_paused()) return;
    pause_ = kind;
    paused_at_ = now_;
    set_pause(now_ + span);
    if (kind == Pause::name && is_pause_marked_) acknowledge();
    if (dice_.one_in(2)) add(now_ + (kMinute * dice_.between(0, span / kMinute)), Step::resume);
  }

  void resume() {
    note("resume");
    set_pause(now_);
  }

  /// As in admin/pause.cpp.
  void set_pause(Time end) {
    is_pause_marked_ = servers_.front().has_record(now_) &&
                       (pause_ == Pause::name || (pause_ == Pause::pattern && !is_behind(read())));
    note(fmt::format("pause {}, marked {}", static_cast<int>(pause_), is_pause_marked_));
    if (pause_ == Pause::pattern && !is_paused()) {
      // This does not depend on is_behind(), which is under test.
      const bool is_due = owed_.report(Kind::required, running_since()).after < now_;
      make_optional(kBeforePause,
                    [is_due](Time, const Owed& owed) { return !is_due && !owed.has_failed; });
    }
    if (pause_ == Pause::name && is_pause_marked_)
      owed_.update([](Time, const Owed& owed) { return owed.has_failed; });
    paused_until_ = end;
    write([&](StoredJob& server) {
      server.set_pause(end);
      if (is_pause_marked_) server.mark_pause({now_, end});
    });
    add(end, Step::check);
  }

  void acknowledge() {
    // The skew hides whether a failure at about this time has come first.
    const auto is_recent = [](const Run& run) { return run.age.ms() <= kMaxSkew * 1000; };
    const bool is_unclear = running_ || std::ranges::any_of(read().history.runs, is_recent);
    make_optional(kBeforePause, [](Time, const Owed&) { return true; });
    owed_.update([is_unclear](Time, const Owed&) { return is_unclear; });
    acknowledged_at_ = now_;
    write([this](StoredJob& server) { server.acknowledge(now_); });
  }

  // The monitor.

  void check() {
    forget_expired();
    const Job job = read();
    const Answer answer = is_overdue(job, kDefaultTolerance);
    const JobState state = state_of(job, kDefaultTolerance);
    const std::string outcome = judge(answer == Answer::yes);
    ++tally_[outcome];
    const bool is_bad = state == JobState::missed || state == JobState::failed;
    const bool is_state_right = (state == JobState::paused) == is_paused() &&
                                (answer == Answer::yes ? is_bad : state != JobState::missed);
    if (!outcome.starts_with("WRONG") && answer != Answer::unknown && is_state_right) return;
    has_failed_ = true;
    note(fmt::format("{}: state {}, due {}, first missed {}", outcome, name_of(state),
                     test::format_utc(job.schedule ? job.schedule->due : 0),
                     test::format_utc(owed_.first_missed() % kNever)));
    std::string text = fmt::format("'{}' or '{}' in {}, now plan {}, on {} servers", spec_.schedule,
                                   spec_.other_schedule, spec_.zone, plan_, servers_.size());
    for (const std::string& line : trace_) text += "\n" + line;
    FAIL_CHECK(text);
  }

  std::string judge(bool is_reported) const {
    if (is_paused()) return is_reported ? "WRONG: alarm during a pause" : "paused";
    const auto is_due = [this](Kind kind) {
      return owed_.report(kind, running_since()).after + kTolerance < now_;
    };
    const auto reason = [this](Kind kind) { return owed_.report(kind, {}).cause.reason; };
    if (!is_reported) {
      if (is_due(Kind::required)) return "WRONG: no alarm";
      if (is_due(Kind::optional)) return fmt::format("no alarm: {}", reason(Kind::optional));
      return running_ ? "running" : "fine";
    }
    if (is_due(Kind::required) || is_due(Kind::optional))
      return running_ ? "alarm while running" : "alarm";
    // A run from before a pause gets no extra period for a time that it has displaced.
    if (running_ && running_->start < paused_until_ && running_for_.due < owed_.first_missed() &&
        owed_.first_missed() + kTolerance < now_)
      return "alarm while running";
    if (owed_.report(Kind::documented, {}).after + kTolerance < now_)
      return fmt::format("false alarm: {}", reason(Kind::documented));
    if (has_lost_success_) return fmt::format("false alarm: {}", kExpiredSuccess);
    return "WRONG: false alarm";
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
  std::list<std::string> trace_;
  bool has_failed_ = false;

  Time now_ = 0;
  Time period_ = kHour;
  int time_count_ = 0;
  std::uint32_t run_count_ = 0;
  std::size_t plan_ = 0;
  std::array<bool, 2> has_step_ = {};
  StoredJob::RunPointer running_;
  /// The occurrence of the latest run; empty if it had no --schedule.
  schedule::Occurrence running_for_;

  Time changed_at_ = 0;
  Time watched_until_ = 0;
  Time stopped_until_ = 0;
  Time failing_until_ = 0;
  Time stale_until_ = 0;
  Time hang_ = 0;
  bool crashes_ = false;
  Pause pause_ = Pause::name;
  Time paused_at_ = 0;
  Time paused_until_ = 0;
  Time acknowledged_at_ = 0;
  bool is_pause_marked_ = false;

  OwedTimes owed_;
  /// The plan that the servers know, and the first time for which they have known the current one.
  std::size_t stored_plan_ = 0;
  Time stored_from_ = kNever;
  /// The starts by version 1.0.0 since the schedule was last stored.
  std::size_t old_starts_ = 0;
  bool is_success_manual_ = false;
  bool has_success_schedule_ = false;
  bool has_lost_success_ = false;
};

TEST_CASE("in a simulated year, every job that stops is reported, and no other") {
  // The default is a constant, because the oracle is too strict for some rare coincidences, such as
  // a change of the schedule between two failures. RR_TEST_SEED selects another year.
  Dice dice(std::getenv("RR_TEST_SEED") == nullptr ? 201 : test::test_seed());
  Hosts hosts;
  for (std::size_t i = 0; i < hosts.size(); ++i) {
    hosts.at(i) = {.skew = dice.between(-kMaxSkew, kMaxSkew),
                   .is_old = i % 4 == 0,
                   .cycle = dice.between(40 * kDay, 200 * kDay),
                   .outage = dice.between(kHour, 3 * kDay)};
  }
  // Europe changes its clocks in the following night.
  const Time begin = test::parse_utc("2027-03-27T20:00");
  Tally tally;
  for (std::size_t i = 0; i < kJobs.size(); ++i)
    World(i, hosts, dice, tally).run(begin, begin + test::full_or_quick(kYear, kDay / 2), 25);
  std::string summary;
  for (const auto& [outcome, count] : tally) summary += fmt::format("\n{:7} {}", count, outcome);
  MESSAGE(summary);
  for (const char* outcome : {"fine", "running", "paused", "alarm", "alarm while running"})
    CHECK_MESSAGE(tally[outcome] > 0, std::string(outcome));
}

}  // namespace
}  // namespace redlock::job::simulated_year

TEST_SUITE_END();
