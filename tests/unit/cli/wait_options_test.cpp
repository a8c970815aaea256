// How long a run waits: examples of the limits, and properties of a lease that is given the limits
// of every combination of -w, --connect-timeout, --schedule, --max-delay and --on-error.
#include <doctest/doctest.h>
#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "base/duration.h"
#include "cli/settings.h"
#include "support/base/wall_time.h"
#include "support/drivers/lease_driver.h"
#include "support/runner/test_size.h"
#include "unit/cli/option_driver.h"

namespace redlock::cli::wait_options {
namespace {

using config::OnError;
using core::ReplyCode;
using Source = core::WaitLimit::Source;
using Limit = std::optional<Duration>;  ///< nullopt: the option is not given

constexpr Duration secs(std::int64_t count) {
  return Duration::seconds(count);
}
constexpr Duration kInf = Duration::infinite();

struct CommandLine {
  std::optional<std::string> schedule = "@daily";
  /// The time from midnight to the start of the run.
  Duration delay = {};
  Limit wait = {};
  Limit connect_timeout = {};
  Limit max_delay = {};
  OnError on_error = OnError::fail;
  std::optional<std::uint32_t> attempts = {};

  core::WaitLimits limits() const {
    variables = {{"CRON_TZ", "UTC"}};
    Settings settings;
    settings.schedule = schedule;
    settings.lock.wait = wait.value_or(Duration());
    settings.connect_timeout = connect_timeout;
    settings.max_delay = max_delay;
    settings.attempts = attempts;
    settings.lock.on_error = on_error;
    const std::int64_t now_ms = 86'400'000 + delay.ms();
    resolve_occurrence(settings, fake_getenv, whole_seconds(from_unix_ms(now_ms)));
    return wait_limits(settings, from_unix_ms(now_ms));
  }

  std::string text() const {
    const auto value = [](Limit limit) { return limit ? format_duration(*limit) : "-"; };
    return fmt::format(
        "--schedule {} after {}, -w {} --connect-timeout {} --max-delay {} on-error {}",
        schedule.value_or("-"), format_duration(delay), value(wait), value(connect_timeout),
        value(max_delay), static_cast<int>(on_error));
  }
};

TEST_CASE("a wait limit is absent, unlimited or positive") {
  for (const Duration span : {Duration(), secs(-1)}) {
    const core::WaitLimit none(span, Source::wait);
    CHECK((none.is_none() && !none.span() && none.source() == Source::none));
    CHECK(none.end(test::kStart) == test::kStart);
  }
  const core::WaitLimit unlimited(kInf, Source::wait);
  CHECK((unlimited.is_unlimited() && !unlimited.span() && !unlimited.has_passed(kInf)));
  CHECK(unlimited.end(TimePoint() - secs(1)).is_never());
  CHECK(core::WaitLimit(secs(2), Source::wait).end(test::kStart) == test::kStart + secs(2));
}

TEST_CASE("the wait for the lock ends when the next occurrence is due") {
  CommandLine line{.schedule = "0 9,12 * * *", .delay = secs(11LL * 3600) + test::ms(250)};
  CHECK(line.limits().lock.is_none());
  line.wait = secs(60);
  CHECK(line.limits().lock.span() == secs(60));
  line.wait = kInf;
  CHECK(line.limits().lock.span() == test::ms(3'599'750));
  CHECK(line.limits().lock.source() == Source::next_occurrence);
}

TEST_CASE("with several attempts, the five minutes count from the scheduled time") {
  CHECK(CommandLine{.delay = secs(-3), .attempts = 2}.limits().outage.span() == secs(303));
  CHECK(CommandLine{.delay = secs(60), .attempts = 2}.limits().outage.span() == secs(240));
  CHECK(CommandLine{.delay = secs(301), .attempts = 0}.limits().outage.is_none());
}

TEST_CASE("the wait for a dead holder ends at --max-delay and before the next occurrence") {
  CommandLine line{.schedule = "*/5 * * * *", .delay = secs(10)};
  CHECK(line.limits().expiry.span() == secs(285));
  CHECK_FALSE(line.limits().is_polled);

  line.max_delay = secs(30);
  CHECK(line.limits().expiry.span() == secs(20));
  CHECK(line.limits().is_polled);

  line.wait = secs(1);
  CHECK(line.limits().expiry.span() == secs(20));
  CHECK_FALSE(line.limits().is_polled);
  CHECK(CommandLine{.schedule = std::nullopt}.limits().expiry.is_none());
}

TEST_CASE("a scheduled run waits for its servers for five minutes from its start") {
  for (const Duration delay : {secs(-3), secs(60), secs(480)})
    CHECK(CommandLine{.delay = delay}.limits().outage.span() == secs(300));
  CHECK(CommandLine{.wait = secs(10)}.limits().outage.span() == secs(300));
  for (const Duration delay : {secs(0), secs(3600)}) {
    const CommandLine line{.delay = delay, .wait = secs(10), .connect_timeout = secs(20)};
    CHECK(line.limits().outage.span() == secs(20));
  }
}

TEST_CASE("the wait for the servers ends at --max-delay and before the next occurrence") {
  for (const Limit timeout : {Limit(), Limit(kInf)}) {
    CommandLine line{.schedule = "* * * * *", .delay = secs(10), .connect_timeout = timeout};
    CHECK(line.limits().outage.span() == secs(45));
    line.max_delay = secs(30);
    CHECK(line.limits().outage.span() == secs(20));
    line.delay = secs(40);
    CHECK(line.limits().outage.is_none());
  }
}

TEST_CASE("a late run does not attribute its limit to a longer --connect-timeout") {
  const CommandLine line{.delay = secs(120), .connect_timeout = secs(60), .max_delay = secs(60)};
  CHECK(line.limits().for_servers().span() == secs(15));
  CHECK(line.limits().for_servers().source() == Source::none);
}

TEST_CASE("other runs wait for their servers only with an explicit --connect-timeout") {
  for (CommandLine line : {CommandLine{.on_error = OnError::skip},
                           {.on_error = OnError::run},
                           {.schedule = std::nullopt}}) {
    CHECK(line.limits().outage.is_none());
    line.connect_timeout = secs(60);
    CHECK(line.limits().outage.span() == secs(60));
  }
  const CommandLine waiting{.schedule = std::nullopt, .wait = secs(5), .connect_timeout = secs(60)};
  CHECK(waiting.limits().outage.is_none());
}

// --- properties

enum class Fault { refuses, loads, hangs };
/// What the servers store when they return.
enum class Stored { nothing, other_work, dead_attempt };

struct Outage {
  std::size_t servers = 1;
  Fault fault = Fault::refuses;
  Duration length = kInf;
  Stored stored = Stored::nothing;
};

struct Ending {
  Duration elapsed = kInf;  ///< infinite if the run is still waiting after 15 minutes
  std::optional<core::GaveUp> gave_up = {};

  bool is_granted() const { return !elapsed.is_infinite() && !gave_up; }
};

core::Outcome healthy_reply(const core::Request& request, Stored stored) {
  core::Outcome outcome;
  outcome.reply_code = request.reads_only ? ReplyCode::finished : ReplyCode::granted;
  outcome.fence = FencingToken(1);
  outcome.raised = true;
  if (request.kind != core::RequestKind::acquire) return outcome;
  if (request.reads_starts) outcome.starts.emplace();
  if (stored == Stored::other_work) {
    outcome.reply_code = ReplyCode::held;
    outcome.holder.value.token = outcome.holder.id = "other";
    outcome.holder.remaining = secs(30);
    outcome.holder.is_running = true;
  } else if (stored == Stored::dead_attempt) {
    outcome.reply_code = ReplyCode::finished;
    outcome.starts = {{.run = "other"}};
  }
  return outcome;
}

/// Runs a lease against servers that are unavailable from its start. Without a schedule, the run
/// has --once-for and one attempt.
Ending run(const CommandLine& line, const Outage& outage) {
  core::LeaseConfig config{.servers = outage.servers,
                           .timing = core::Timing::for_ttl(secs(30)),
                           .limits = line.limits(),
                           .use_queue = false,
                           .id = "own",
                           .once = true,
                           .max_starts = 1};
  if (line.max_delay && !line.max_delay->is_infinite())
    config.late_at = test::kStart - line.delay + *line.max_delay;
  test::LeaseDriver d(config, /*connected=*/outage.fault != Fault::refuses);
  const TimePoint back = test::kStart + outage.length;
  // A client replaces a connection that has been silent for the connect limit.
  TimePoint timeout = test::kStart + d.lease.connect_limit();
  bool is_up = false;
  core::LeaseEffects effects = d.begin();
  while (d.now < test::kStart + secs(900)) {
    const auto gave_up = test::only<core::GaveUp>(effects);
    if (gave_up || test::only<core::Granted>(effects)) return {d.now - test::kStart, gave_up};
    if (d.now >= back && !std::exchange(is_up, true)) {
      for (std::size_t i = 0; i < outage.servers; ++i) d.link(i, true);
    }
    std::size_t server = 0;
    while (server < outage.servers && !d.pending(server)) ++server;
    const bool is_silent = !is_up && outage.fault == Fault::hangs;
    if (server < outage.servers && (!is_silent || d.now >= timeout)) {
      core::Outcome error;
      error.reply_code = outage.fault == Fault::loads ? ReplyCode::failed : ReplyCode::unknown;
      error.transient = outage.fault != Fault::refuses;
      effects = d.reply(server, is_up ? healthy_reply(*d.pending(server), outage.stored) : error);
      continue;
    }
    if (d.now >= timeout) timeout = d.now + d.lease.connect_limit();
    const TimePoint event = is_up ? TimePoint::never() : is_silent ? std::min(back, timeout) : back;
    d.now = std::max(d.now, std::min(d.lease.wakeup(), event));
    effects = d.tick();
  }
  return {};
}

/// In ascending order.
const std::vector<Duration> kLengths{secs(2), secs(10), secs(40), secs(400), kInf};

std::vector<CommandLine> all_command_lines() {
  std::vector<Limit> limits(kLengths.begin(), kLengths.end());
  limits.emplace_back();
  std::vector<CommandLine> lines;
  for (const Limit wait : {Limit(), Limit(secs(2)), Limit(secs(400))}) {
    for (const Limit timeout : limits) {
      for (const OnError on_error : {OnError::fail, OnError::run}) {
        CommandLine line{.schedule = std::nullopt,
                         .wait = wait,
                         .connect_timeout = timeout,
                         .on_error = on_error};
        lines.push_back(line);
        line.schedule = "*/10 * * * *";
        for (const Limit max_delay : limits) {
          for (const Duration delay : {secs(1), secs(330)}) {
            line.max_delay = max_delay;
            line.delay = delay;
            lines.push_back(line);
          }
        }
      }
    }
  }
  return lines;
}

/// Calls `check` for each command line, or for every fifth. The faults and the numbers of servers
/// take turns.
template <class Check>
void for_all(const Check& check) {
  std::size_t count = 0;
  for (const CommandLine& line : all_command_lines()) {
    ++count;
    if (!test::is_full_size() && count % 5 != test::test_seed() % 5) continue;

    const Outage outage{.servers = count % 7 < 4 ? 1U : 3U, .fault = static_cast<Fault>(count % 3)};
    INFO(line.text(), "; ", outage.servers, " servers, fault ", static_cast<int>(outage.fault));
    check(line, outage);
  }
}

bool is_late(const CommandLine& line) {
  return line.max_delay && *line.max_delay <= line.delay;
}

/// A run may exceed a limit by this much, to finish its last attempt.
constexpr Duration kLastAttempt = Duration::milliseconds(400);

TEST_CASE("a longer limit never gives up sooner") {
  for_all([](const CommandLine& line, const Outage& outage) {
    const Ending ending = run(line, outage);
    for (const auto option :
         {&CommandLine::wait, &CommandLine::connect_timeout, &CommandLine::max_delay}) {
      if (!(line.*option) || (line.*option)->is_infinite()) continue;
      CommandLine longer = line;
      longer.*option = *std::ranges::upper_bound(kLengths, *(line.*option));
      CAPTURE(longer.text());
      // A longer --max-delay can turn a late run into one that starts COMMAND without the lock.
      if (line.on_error == OnError::run && is_late(line) && !is_late(longer)) continue;
      CHECK(run(longer, outage).elapsed + kLastAttempt >= ending.elapsed);
    }
  });
}

TEST_CASE("a run gets the lock if its servers return before it would give up") {
  for_all([](const CommandLine& line, Outage outage) {
    Duration last = std::min(run(line, outage).elapsed, secs(500));
    if (line.max_delay) last = std::min(last, *line.max_delay - line.delay);
    for (const Duration length : {Duration::milliseconds(300), last / 2, last - secs(6)}) {
      outage.length = length;
      CAPTURE(length.ms());
      // An attempt at --max-delay is too late, so allow for one backoff, which grows with time.
      const Duration needed = length < secs(1) ? secs(1) : secs(5);
      if (length > Duration() && length + needed <= last) CHECK(run(line, outage).is_granted());
    }
  });
}

TEST_CASE("a run that does not wait for the lock answers soon after the servers return") {
  for_all([](const CommandLine& line, Outage outage) {
    if (line.wait) return;
    for (const Stored stored : {Stored::other_work, Stored::dead_attempt}) {
      for (const Duration length : {Duration::milliseconds(300), secs(8), secs(100)}) {
        outage.length = length;
        outage.stored = stored;
        CAPTURE(length.ms());
        const Ending ending = run(line, outage);
        REQUIRE(ending.gave_up);
        CHECK(ending.elapsed <= length + (length < secs(10) ? secs(9) : secs(12)));
        if (ending.elapsed < length + secs(1)) continue;
        CHECK(ending.gave_up->why ==
              (stored == Stored::other_work ? core::Refusal::held : core::Refusal::exhausted));
      }
    }
  });
}

TEST_CASE("--on-error run never waits until it is too late") {
  for_all([](const CommandLine& line, const Outage& outage) {
    if (line.on_error != OnError::run || !line.max_delay || is_late(line)) return;
    const Ending ending = run(line, outage);
    REQUIRE(ending.gave_up);
    CHECK(ending.gave_up->why == core::Refusal::unavailable);
    CHECK_FALSE(ending.gave_up->late);
  });
}

TEST_CASE("--on-error run gives up early only if the servers are still unavailable") {
  const CommandLine line{.wait = secs(400),
                         .connect_timeout = secs(400),
                         .max_delay = secs(10),
                         .on_error = OnError::run};
  for (const Stored stored : {Stored::other_work, Stored::dead_attempt}) {
    const Ending ending = run(line, {.length = secs(7), .stored = stored});
    REQUIRE(ending.gave_up);
    CHECK(ending.gave_up->why != core::Refusal::unavailable);
  }
}

TEST_CASE("a late run without -w waits no longer than by default") {
  for_all([](const CommandLine& line, const Outage& outage) {
    if (!is_late(line) || line.wait) return;
    CommandLine plain = line;
    plain.connect_timeout.reset();
    CHECK(run(line, outage).elapsed <= run(plain, outage).elapsed + kLastAttempt);
  });
}

TEST_CASE("an unresponsive server gets until --max-delay, but at least the default timeout") {
  for (const Duration max_delay : {secs(2), secs(55)}) {
    const CommandLine line{.connect_timeout = secs(300), .max_delay = max_delay};
    const Duration elapsed = run(line, {.fault = Fault::hangs}).elapsed;
    CHECK(elapsed >= std::max(max_delay, secs(15)));
    CHECK(elapsed <= std::max(max_delay, secs(15)) + kLastAttempt);
  }
}

}  // namespace
}  // namespace redlock::cli::wait_options
