// Differential test: random runs, pauses and marks go to the Lua scripts on a real server and to
// the model that the tests of the due time use (unit/job/stored_job.h). What a monitor reads from
// them must be equal after every step.
#include "unit/job/stored_job.h"

#include <doctest/doctest.h>
#include <fmt/format.h>

#include <array>
#include <memory>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "store/forget.h"
#include "store/formats.h"
#include "store/lease_scripts.h"
#include "support/base/wall_time.h"
#include "support/runner/seed.h"
#include "support/runner/test_size.h"
#include "support/servers/redis_server.h"

namespace redlock::test::stored_job {
namespace {

using Time = std::int64_t;

constexpr Time kDay = 86'400;
constexpr std::array<const char*, 3> kGlobs = {"", "*", "j*"};

/// Precedes each script, and makes keys expire by the time in the key `now`, in milliseconds.
constexpr const char* kStoredClock = R"lua(
local real = redis
local now = tonumber(real.call('GET', 'now'))
for _, key in ipairs(KEYS) do
  if (tonumber(real.call('HGET', 'expiry', key)) or math.huge) <= now then real.call('DEL', key) end
  if real.call('EXISTS', key) == 0 then real.call('HDEL', 'expiry', key) end
end
local function call(command, ...)
  local key, value, _, ttl = ...
  if command == 'PTTL' and real.call('EXISTS', key) == 1 then
    return (tonumber(real.call('HGET', 'expiry', key)) or now - 1) - now
  elseif command == 'TIME' then
    return {err = 'NOPERM'}
  elseif command == 'PEXPIRE' then
    return real.call('HSET', 'expiry', key, ('%.0f'):format(now + value))
  elseif command == 'SET' then
    if ttl then call('PEXPIRE', key, ttl) else real.call('HDEL', 'expiry', key) end
    return real.call('SET', key, value)
  end
  return real.pcall(command, ...)
end
local redis = {call = call, pcall = call}
)lua";

redis::Reply convert(const Reply& reply) {
  REQUIRE_MESSAGE(reply.kind != Reply::Kind::error, reply.text);
  redis::Reply result{.integer = reply.integer, .text = reply.text};
  if (reply.kind == Reply::Kind::integer) result.kind = redis::Reply::Kind::integer;
  if (reply.kind == Reply::Kind::text) result.kind = redis::Reply::Kind::text;
  if (reply.kind == Reply::Kind::array) result.kind = redis::Reply::Kind::array;
  for (const Reply& element : reply.elements) result.elements.push_back(convert(element));
  return result;
}

std::string describe(const store::Marks& marks) {
  std::string text;
  for (const std::optional<store::RefusedRun>& run : {marks.schedule, marks.paused}) {
    text += run ? fmt::format("\nrefused {} {} {}", to_unix(run->first_time), to_unix(run->time),
                              store::format_schedule(run->details))
                : "\nnot refused";
  }
  if (marks.pauses) {
    text += fmt::format("\npauses {} {}", to_unix(marks.pauses->time),
                        to_unix(marks.pauses->unknown_until));
    for (const auto& [begin, end] : marks.pauses->periods)
      text += fmt::format(" {}-{}", to_unix(begin), to_unix(end));
  }
  if (const std::optional<store::Acknowledgment>& acknowledged = marks.acknowledged)
    text += fmt::format("\nacknowledged {} {}", to_unix(acknowledged->failures),
                        to_unix(acknowledged->misses));
  return text;
}

/// The parts of `copy` on which the due time and the listed times depend.
std::string describe(const job::JobCopy& copy) {
  const auto seconds = [](std::optional<Duration> span) { return span ? span->ms() / 1000 : -1; };
  const store::History& history = copy.history;
  std::string text = fmt::format("lock '{}' {}\nhistory {} {} {}", copy.locks.at(0).value.token,
                                 copy.locks.at(0).fence, history.fence,
                                 seconds(history.success_age), history.is_full);
  if (copy.pause)
    text += fmt::format("\npause {} {}", to_unix(copy.pause->origin.since),
                        seconds(copy.pause->remaining));
  for (const store::HistoryEntry& run : history.runs) {
    text += fmt::format("\nrun {} {} {} {} {}", run.id, to_unix(run.origin.since), seconds(run.age),
                        seconds(run.took), run.state_name());
  }
  for (const core::Start& start : copy.starts) text += "\n" + store::format_start(start);
  text += copy.occurrence_ids.empty() ? "\nno starts" : "\nhas starts";
  return text + describe(copy.record.marks);
}

class Sequence {
 public:
  /// If `always_fails`, the monitor needs the whole record, so that its limit is compared too.
  Sequence(RedisServer& server, std::mt19937_64& random, bool always_fails)
      : server_(server), random_(random), always_fails_(always_fails) {
    server_.command({"FLUSHALL"});
    advance_to(kMergeTime);
  }

  void step() {
    const Time choice = pick(100);
    if (choice < 60) {
      start_run();
    } else if (choice < 66) {
      pause();
    } else if (choice < 78) {
      resume();
    } else if (choice < 82) {
      set_mark();
    } else if (choice < 84) {
      forget();
    } else if (choice == 84 && !always_fails_) {
      // Reaches the expiry of the history exactly, or exceeds it by more than a year.
      advance_to(now_ + StoredJob::kHistorySeconds * (pick(3) == 0 ? 6 : 1));
    }
    compare();
    if (pick(4) == 0) return;

    advance_to(now_ + pick(10));
    compare();
  }

  /// The kinds of steps and states that have occurred.
  std::set<std::string> covered;

 private:
  /// A number in [0, count).
  Time pick(Time count) { return static_cast<Time>(random_() % static_cast<std::uint64_t>(count)); }
  std::string pick_glob() { return kGlobs.at(static_cast<std::size_t>(pick(3))); }

  redis::Reply evaluate(redis::Command command) {
    command[1].insert(0, kStoredClock);
    return convert(server_.command(command));
  }

  /// Also ends the run that holds the lock, if its time comes.
  void advance_to(Time time) {
    if (running_ && running_->end <= time) {
      const StoredJob::RunPointer run = std::exchange(running_, nullptr);
      advance_to(run->end);
      if (run->result != store::RunState::running) end_run(run);
    }
    now_ = time;
    server_.set("now", std::to_string(now_ * 1000));
  }

  /// Sends `request` for `run`, with a start in `state` if the run has an occurrence.
  redis::Reply send(const StoredRun& run, store::Request request, core::Start::State state) {
    store::LeaseParameters lease;
    lease.key = key_;
    lease.slots = {key_};
    lease.ttl = Duration::seconds(run.end - run.start);
    lease.token = [&run](core::Attempt) { return Token(run.token()); };
    lease.began_at = [&run](core::Attempt) { return from_unix_ms((run.start + run.skew) * 1000); };
    lease.occurrence = run.occurrence;
    lease.details = run.details;
    if (request.end && !run.details.schedule.empty())
      lease.details.clock_offset = Seconds(run.skew);
    request.attempt = core::Attempt(1);
    if (!run.occurrence.empty()) {
      request.start = {.attempt = request.attempt, .state = state, .result = "failure", .value = 1};
      // A start may lack its details.
      if (run.is_old) request.start->token = run.token();
    }
    return evaluate(store::script_command(lease, request));
  }

  StoredRun random_run() {
    StoredRun run{.number = ++run_count_, .start = now_, .skew = pick(7) - 3};
    run.end = now_ + 1 + pick(pick(4) == 0 ? 30 : 3);
    if (always_fails_ || pick(2) == 0)
      run.result = pick(4) == 0 ? store::RunState::running : store::RunState::failure;
    if (pick(8) == 0) return run;
    if (pick(2) == 0) ++occurrence_;
    run.occurrence = std::to_string(occurrence_ - pick(2));
    run.is_old = pick(6) == 0;
    run.is_late = pick(6) == 0;
    // The later runs have no schedule, so that the last one with a schedule passes the limit.
    if (run.is_old || pick(8) == 0 || (always_fails_ && run_count_ > 250)) return run;
    const Time due = std::stoll(run.occurrence);
    run.details = {pick(8) == 0 ? "0 * * * *" : "0 2 * * *", pick(8) == 0 ? "Asia/Tokyo" : "UTC",
                   from_unix(due), from_unix(due + kDay)};
    return run;
  }

  void start_run() {
    const auto run = std::make_shared<const StoredRun>(random_run());
    store::Request request;
    request.checks_pause = true;
    request.reads_starts = !run->occurrence.empty();
    request.reads_only = run->is_late;
    request.max_starts = StoredJob::kAttempts;
    const auto code = store::code_of(send(*run, request, core::Start::State::running));
    const bool is_granted = code == store::ScriptCode::ok;
    REQUIRE(model_.acquire(run) == is_granted);
    covered.insert(is_granted ? "granted" : "refused");
    if (!is_granted) return;
    if (pick(10) != 0) {
      running_ = run;
      return;
    }
    covered.insert("cancelled");
    store::Request release;
    release.kind = core::RequestKind::release;
    send(*run, release, core::Start::State::cancelled);
    model_.cancel(run);
  }

  void end_run(const StoredJob::RunPointer& run) {
    const bool is_success = run->result == store::RunState::success;
    store::Request request;
    request.kind = core::RequestKind::release;
    request.end = {{core::Ending::command_exited, is_success ? 0 : 1},
                   Duration::seconds(run->end - run->start)};
    send(*run, request, is_success ? core::Start::State::succeeded : core::Start::State::failed);
    model_.release(run);
  }

  /// The pauses of two globs never end together, because the model does not order those.
  void pause() {
    store::GlobPause pause;
    pause.origin = {.host = "host", .pid = 1, .since = from_unix(now_)};
    pause.glob = pick_glob();
    Time end = now_ + 1 + pick(60);
    while (!pause_ends_.insert(end).second) ++end;
    pause.remaining = Duration::seconds(end - now_);
    if (model_.pause_end() != kEndless && pick(5) == 0) {
      end = kEndless;
      pause.remaining = Duration::infinite();
    }
    evaluate(store::pause_command(store::pause_key(key_), pause, from_unix(now_)));
    model_.pause(pause.glob, now_, end);
  }

  void resume() {
    store::GlobPause like;
    like.glob = pick_glob();
    const store::PauseReply reply = store::parse_pause_reply(evaluate(
        store::resume_command(store::pause_key(key_), like, store::Users::own, from_unix(now_))));
    REQUIRE(model_.resume(like.glob, now_) == (reply.code == store::ScriptCode::ok));
    if (reply.code == store::ScriptCode::ok) covered.insert("resumed");
  }

  void set_mark() {
    const WallTime now = from_unix(now_);
    const store::PauseLog log{.time = now,
                              .periods = {{now - Seconds(pick(2)), now + Seconds(pick(2))}}};
    const redis::Command command =
        pick(2) == 0 ? store::pause_log_command(key_, log)
                     : store::acknowledge_command(key_, {now - Seconds(pick(2)), now});
    evaluate(command);
    model_.set_mark(command, now_);
  }

  /// Forgets the latest occurrence, as admin/forget_occurrence.cpp does.
  void forget() {
    const store::OccurrenceRecord record = read_record();
    if (running_ || record.occurrences.empty()) return;
    const core::StoredOccurrence& occurrence = record.occurrences.front();
    for (const store::StartsKey which : {store::StartsKey::record, store::StartsKey::archive})
      evaluate(store::cancel_starts_command(key_, occurrence.id, which, occurrence.starts));
    model_.forget(occurrence.id);
    covered.insert("forgotten");
  }

  store::OccurrenceRecord read_record() {
    const std::string key = store::occurrence_key(key_);
    return store::parse_record(evaluate(store::record_command(key)), key);
  }

  void compare() {
    const auto status = [this](const redis::Command& command) {
      return store::parse_lock_status(evaluate(command)).value();
    };
    job::JobCopy real = empty_copy();
    real.locks[0] = status(store::status_command(key_, key_));
    real.pause = status(store::single_key_status_command(store::pause_key(key_))).pause;
    real.history =
        store::parse_history(evaluate(store::history_command(key_, store::HistoryKey::standard)))
            .value();
    real.record = read_record();
    real.starts = job::recent_starts(real.record);
    if (!real.record.occurrences.empty()) real.occurrence_ids["any"] = "";
    if (real.record.occurrences.size() >= StoredJob::kRecordLines - 1) covered.insert("full");
    if (real.record.marks.paused && real.record.marks.schedule) covered.insert("marked");
    REQUIRE(describe(model_.read(now_)) == describe(real));

    std::vector<std::string> ids;
    for (const core::StoredOccurrence& each : real.record.occurrences) ids.push_back(each.id);
    REQUIRE(model_.occurrence_ids() == ids);
    if (ids.size() < last_record_size_ && ids.size() < StoredJob::kRecordLines / 2)
      covered.insert("shortened");
    last_record_size_ = ids.size();
  }

  RedisServer& server_;
  std::mt19937_64& random_;
  const bool always_fails_;
  const LockKey key_ = empty_copy().key;
  StoredJob model_;
  StoredJob::RunPointer running_;
  std::set<Time> pause_ends_;
  Time now_ = 0;
  std::uint32_t run_count_ = 0;
  Time occurrence_ = 1000;
  std::size_t last_record_size_ = 0;
};

TEST_CASE("the model for the tests of the due time stores the same as the Lua scripts") {
  RedisServer server;
  std::mt19937_64 random(test_seed());
  std::set<std::string> covered;
  for (int i = 0; i < full_or_quick(4, 2); ++i) {
    Sequence sequence(server, random, /*always_fails=*/i % 2 == 1);
    for (int step = 0; step < 1000; ++step) sequence.step();
    covered.merge(sequence.covered);
  }
  for (const char* kind :
       {"granted", "refused", "cancelled", "resumed", "forgotten", "full", "shortened", "marked"})
    CHECK_MESSAGE(covered.contains(kind), std::string(kind));
}

}  // namespace
}  // namespace redlock::test::stored_job
