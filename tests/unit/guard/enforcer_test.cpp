#include <doctest/doctest.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <functional>
#include <initializer_list>
#include <string>
#include <vector>

#include "guard/enforcer.h"
#include "os/clock.h"
#include "support/base/wait.h"
#include "support/processes/forked.h"
#include "support/processes/process.h"
#include "support/runner/requirements.h"

namespace redlock::guard {
namespace {

using test::fork_and_run;
using test::in_child;
using test::wait_until;

constexpr Duration kGrace = Duration::seconds(5);
constexpr Duration kUnkillableTimeout = Duration::seconds(2);
constexpr core::Deadlines kNoDeadlines{};

struct SharedState {
  std::array<std::atomic<pid_t>, 4> pids{};
  std::array<std::atomic<int>, 4> stop_signals{};
  std::atomic<bool> go{false};
};

/// Records the events in order.
struct Listener {
  void operator()(const Event& event) {
    using enum Event::Type;
    const std::string signal = std::to_string(event.signal) + ";";
    if (event.type == exited)
      events +=
          event.signal != 0 ? "signal " + signal : "exit " + std::to_string(event.status) + ";";
    if (event.type == leftovers) events += "left;";
    if (event.type == suspension) events += event.signal != 0 ? "stopped " + signal : "continued;";
    if (event.type == stop_deadline) events += "stop_deadline;";
    if (event.type == survivors) events += "survivors;";
    if (event.type == finished) events += "over;";
    if (event.type == leftovers || event.type == survivors) reported = event.pids;
  }

  std::string events;
  Event::Pids reported{};
};

SharedState* shared_state = nullptr;
std::size_t own_index = 0;

/// Publishes its pid, then counts SIGTERMs without exiting.
[[noreturn]] void count_sigterm(std::size_t index) {
  own_index = index;
  ::signal(SIGTERM, [](int) { ++shared_state->stop_signals[own_index]; });
  shared_state->pids[index] = ::getpid();
  for (;;) ::pause();
}

[[noreturn]] void sleep_forever(std::size_t index) {
  shared_state->pids[index] = ::getpid();
  for (;;) ::pause();
}

const std::string kStopped = "stopped " + std::to_string(SIGSTOP) + ";";

void await(std::initializer_list<std::size_t> indices) {
  for (const std::size_t index : indices) {
    EXPECT_IN_CHILD(wait_until([index] { return shared_state->pids[index] > 0; }));
  }
}

/// In a child process, forks `command` and runs `body(enforcer, listener, now)`.
template <class Command, class Body>
void enforce(const Command& command, const Body& body,
             core::Leftover leftover = core::Leftover::wait) {
  const test::Shared<SharedState> shared;
  shared_state = &*shared;
  in_child([&] {
    const pid_t main = fork_and_run(command);
    Listener listener;
    Enforcer enforcer({.main = main}, SIGTERM,
                      core::StopSequence(kGrace, kUnkillableTimeout, leftover), std::ref(listener),
                      nullptr, Duration::seconds(1));
    body(enforcer, listener, os::boot_now());
  });
}

void tick_until_finished(Enforcer& enforcer, const core::Deadlines& deadlines) {
  EXPECT_IN_CHILD(wait_until([&] {
    enforcer.tick(os::boot_now(), deadlines);
    return enforcer.finished();
  }));
}

TEST_CASE("COMMAND's exit is reported once and finishes a job without leftovers") {
  enforce([] { ::_exit(3); },
          [](Enforcer& enforcer, Listener& listener, TimePoint now) {
            EXPECT_IN_CHILD(!enforcer.finished());
            EXPECT_IN_CHILD(wait_until([&] {
              enforcer.on_children(now);
              return enforcer.finished();
            }));
            enforcer.on_children(now);
            enforcer.tick(now, kNoDeadlines);
            EXPECT_IN_CHILD(listener.events == "exit 3;over;");
            EXPECT_IN_CHILD(enforcer.wakeup(kNoDeadlines).is_never());
          });
}

TEST_CASE("COMMAND's exit is always reported before the end of the job") {
  // Poll in a tight loop, so that some exits fall between the two checks in Enforcer::reap().
  in_child([] {
    for (int i = 0; i < 500; ++i) {
      Listener listener;
      Enforcer enforcer({.main = fork_and_run([] { ::_exit(3); })}, SIGTERM,
                        core::StopSequence(kGrace, kUnkillableTimeout, core::Leftover::wait),
                        std::ref(listener));
      while (!enforcer.finished()) enforcer.on_children(os::boot_now());
      EXPECT_IN_CHILD(listener.events == "exit 3;over;");
    }
  });
}

TEST_CASE("a stop repeats a forwarded stop signal only once the grace period has passed") {
  for (const bool has_passed : {false, true}) {
    CAPTURE(has_passed);
    enforce(
        [] { count_sigterm(0); },
        [has_passed](Enforcer& enforcer, Listener&, TimePoint now) {
          const std::atomic<int>& signals = shared_state->stop_signals[0];
          await({0});
          enforcer.forward(now, {SIGTERM, core::Recipient::session});
          EXPECT_IN_CHILD(wait_until([&] { return signals == 1; }));

          const TimePoint stop = now + (has_passed ? kGrace : kGrace / 2);
          enforcer.tick(stop, {.stop = stop});
          if (has_passed) {
            EXPECT_IN_CHILD(wait_until([&] { return signals == 2; }));
          } else {
            EXPECT_IN_CHILD(test::holds_for(test::milliseconds(100), [&] { return signals == 1; }));
          }
          tick_until_finished(enforcer, {.stop = now, .kill = now});
        });
  }
}

TEST_CASE("leftovers in COMMAND's session are reported once and waited for") {
  enforce(
      [] {
        fork_and_run([] { sleep_forever(0); });
        test::wait_or_exit([] { return shared_state->pids[0] > 0; });
      },
      [](Enforcer& enforcer, Listener& listener, TimePoint now) {
        EXPECT_IN_CHILD(wait_until([&] {
          enforcer.on_children(os::boot_now());
          return listener.events == "exit 0;left;";
        }));
        EXPECT_IN_CHILD(listener.reported == Event::Pids{shared_state->pids[0]});
        EXPECT_IN_CHILD(!enforcer.finished());
        ::kill(shared_state->pids[0], SIGKILL);
        EXPECT_IN_CHILD(wait_until([&] {
          enforcer.on_children(now);
          return enforcer.finished();
        }));
        EXPECT_IN_CHILD(listener.events == "exit 0;left;over;");
      });
}

TEST_CASE("--leftover kill signals and then kills leftovers, but not daemons") {
  enforce(
      [] {
        fork_and_run([] { count_sigterm(0); });
        fork_and_run([] {
          ::setsid();
          sleep_forever(1);
        });
        test::wait_or_exit([] { return shared_state->pids[0] > 0 && shared_state->pids[1] > 0; });
      },
      [](Enforcer& enforcer, Listener& listener, TimePoint) {
        EXPECT_IN_CHILD(wait_until([&] {
          enforcer.finish_if_ended(os::boot_now());
          enforcer.tick(os::boot_now(), kNoDeadlines);
          return enforcer.finished();
        }));
        EXPECT_IN_CHILD(listener.events == "exit 0;left;over;");
        EXPECT_IN_CHILD(listener.reported == Event::Pids{shared_state->pids[0]});
        EXPECT_IN_CHILD(shared_state->stop_signals[0] == 1);
        EXPECT_IN_CHILD(::kill(shared_state->pids[0], 0) != 0);
        EXPECT_IN_CHILD(::kill(shared_state->pids[1], SIGKILL) == 0);
      },
      core::Leftover::kill);
}

TEST_CASE("--leftover release reports leftovers and leaves them running") {
  enforce(
      [] {
        fork_and_run([] { sleep_forever(0); });
        test::wait_or_exit([] { return shared_state->pids[0] > 0; });
      },
      [](Enforcer& enforcer, Listener& listener, TimePoint) {
        EXPECT_IN_CHILD(wait_until([&] {
          enforcer.finish_if_ended(os::boot_now());
          return enforcer.finished();
        }));
        EXPECT_IN_CHILD(listener.events == "exit 0;left;over;");
        EXPECT_IN_CHILD(::kill(shared_state->pids[0], SIGKILL) == 0);
      },
      core::Leftover::release);
}

TEST_CASE("a daemon that left the session is not waited for after a normal exit") {
  enforce(
      [] {
        fork_and_run([] {
          ::setsid();
          sleep_forever(0);
        });
        test::wait_or_exit([] { return shared_state->pids[0] > 0; });
      },
      [](Enforcer& enforcer, Listener& listener, TimePoint now) {
        EXPECT_IN_CHILD(wait_until([&] {
          enforcer.on_children(now);
          return !listener.events.empty();
        }));
        EXPECT_IN_CHILD(!enforcer.finished());
        enforcer.finish_if_ended(now);  // the runner confirms the exit
        EXPECT_IN_CHILD(listener.events == "exit 0;over;");
        EXPECT_IN_CHILD(test::is_running(shared_state->pids[0]));
        ::kill(shared_state->pids[0], SIGKILL);
      });
}

TEST_CASE("a child in another session is a leftover process only if COMMAND ends after a stop") {
  for (const bool ends_in_time : {true, false}) {
    CAPTURE(ends_in_time);
    enforce(
        [] {
          fork_and_run([] {
            ::setsid();
            sleep_forever(0);
          });
          test::wait_or_exit([] { return shared_state->go.load(); });
        },
        [ends_in_time](Enforcer& enforcer, Listener& listener, TimePoint now) {
          await({0});
          enforcer.on_job_stopped(now, {.until = now + kGrace});
          if (!ends_in_time) now = now + kGrace;
          enforcer.tick(now, kNoDeadlines);

          shared_state->go = true;
          EXPECT_IN_CHILD(wait_until([&] {
            enforcer.finish_if_ended(now);
            return !listener.events.empty();
          }));
          enforcer.tick(now + kGrace * 2, kNoDeadlines);
          EXPECT_IN_CHILD(listener.events == (ends_in_time ? "exit 0;left;" : "exit 0;over;"));
          ::kill(shared_state->pids[0], SIGKILL);
        });
  }
}

TEST_CASE("leftovers are polled with exponential backoff up to 500 ms") {
  enforce(
      [] {
        fork_and_run([] {
          fork_and_run([] { sleep_forever(0); });
          sleep_forever(1);
        });
        test::wait_or_exit([] { return shared_state->pids[0] > 0 && shared_state->pids[1] > 0; });
      },
      [](Enforcer& enforcer, Listener& listener, TimePoint now) {
        EXPECT_IN_CHILD(enforcer.wakeup(kNoDeadlines).is_never());
        EXPECT_IN_CHILD(wait_until([&] {
          enforcer.on_children(now);
          return !listener.events.empty();
        }));
        Duration pause = Duration::milliseconds(1);
        for (int recounts = 0; recounts < 12; ++recounts) {
          const TimePoint again = now + pause;
          EXPECT_IN_CHILD(enforcer.wakeup(kNoDeadlines) == again);
          // An earlier deadline takes precedence, and an early tick has no effect.
          const core::Deadlines nearer{.stop = now + Duration::microseconds(1)};
          EXPECT_IN_CHILD(enforcer.wakeup(nearer) == nearer.stop);
          enforcer.tick(again - Duration::nanoseconds(1), kNoDeadlines);
          EXPECT_IN_CHILD(enforcer.wakeup(kNoDeadlines) == again);
          enforcer.tick(again, kNoDeadlines);
          now = again;
          pause = std::min(pause * 2, Duration::milliseconds(500));
        }
        EXPECT_IN_CHILD(pause == Duration::milliseconds(500));
        enforcer.feed(now, core::RunnerGone{});
        tick_until_finished(enforcer, {.stop = TimePoint::past(), .kill = TimePoint::past()});
      });
}

TEST_CASE("the job is signalled at the stop deadline and killed at the kill deadline") {
  enforce(
      [] {
        fork_and_run([] {
          ::setsid();
          count_sigterm(1);
        });
        count_sigterm(0);
      },
      [](Enforcer& enforcer, Listener& listener, TimePoint now) {
        await({0, 1});
        const core::Deadlines deadlines{.stop = now + Duration::seconds(100),
                                        .kill = now + Duration::seconds(200)};
        enforcer.tick(deadlines.stop - Duration::nanoseconds(1), deadlines);
        EXPECT_IN_CHILD(listener.events.empty());
        EXPECT_IN_CHILD(enforcer.wakeup(deadlines) == deadlines.stop);
        enforcer.tick(deadlines.stop, deadlines);
        EXPECT_IN_CHILD(listener.events == "stop_deadline;");
        for (const std::size_t index : {0UL, 1UL}) {
          EXPECT_IN_CHILD(wait_until([&] { return shared_state->stop_signals[index] == 1; }));
        }
        EXPECT_IN_CHILD(enforcer.wakeup(deadlines) == deadlines.kill);
        enforcer.tick(deadlines.kill - Duration::nanoseconds(1), deadlines);
        EXPECT_IN_CHILD(test::is_running(shared_state->pids[0]));
        EXPECT_IN_CHILD(test::is_running(shared_state->pids[1]));
        TimePoint at = deadlines.kill;
        EXPECT_IN_CHILD(wait_until([&] {
          enforcer.tick(at, deadlines);
          at = at + Duration::microseconds(200);
          return enforcer.finished();
        }));
        EXPECT_IN_CHILD(listener.events == "stop_deadline;signal 9;over;");
        for (const std::size_t index : {0UL, 1UL}) {
          EXPECT_IN_CHILD(!test::is_running(shared_state->pids[index]));
          EXPECT_IN_CHILD(shared_state->stop_signals[index] == 1);
        }
      });
}

TEST_CASE("after the stop deadline, descendants are killed even if COMMAND exits") {
  enforce(
      [] {
        fork_and_run([] {
          ::setsid();
          count_sigterm(0);
        });
        sleep_forever(1);
      },
      [](Enforcer& enforcer, Listener& listener, TimePoint now) {
        await({0, 1});
        const core::Deadlines expired{.stop = now, .kill = TimePoint::never()};
        enforcer.tick(now, expired);
        EXPECT_IN_CHILD(wait_until([&] {
          enforcer.on_children(now);
          return listener.events == "stop_deadline;signal 15;";
        }));
        EXPECT_IN_CHILD(!enforcer.finished());
        tick_until_finished(enforcer, {.stop = TimePoint::past(), .kill = TimePoint::past()});
        EXPECT_IN_CHILD(!test::is_running(shared_state->pids[0]));
      });
}

TEST_CASE("if the runner dies, the job is signalled and then killed after the grace period") {
  enforce([] { count_sigterm(0); },
          [](Enforcer& enforcer, Listener& listener, TimePoint now) {
            await({0});
            enforcer.feed(now, core::RunnerGone{});
            EXPECT_IN_CHILD(wait_until([] { return shared_state->stop_signals[0] == 1; }));
            EXPECT_IN_CHILD(enforcer.wakeup(kNoDeadlines) == now + kGrace);
            enforcer.tick(now + kGrace - Duration::nanoseconds(1), kNoDeadlines);
            EXPECT_IN_CHILD(test::is_running(shared_state->pids[0]));
            enforcer.tick(now + kGrace, kNoDeadlines);
            EXPECT_IN_CHILD(wait_until([] { return !test::is_running(shared_state->pids[0]); }));
            enforcer.on_children(now + kGrace);
            EXPECT_IN_CHILD(enforcer.finished());
            EXPECT_IN_CHILD(listener.events == "signal 9;over;");
          });
}

TEST_CASE("a stop signals the whole tree and continues a stopped job") {
  enforce(
      [] {
        fork_and_run([] {
          ::setsid();
          count_sigterm(1);
        });
        count_sigterm(0);
      },
      [](Enforcer& enforcer, Listener& listener, TimePoint now) {
        await({0, 1});
        ::kill(shared_state->pids[0], SIGSTOP);
        EXPECT_IN_CHILD(wait_until([&] {
          enforcer.on_children(now);
          return listener.events == kStopped;
        }));
        enforcer.feed(now, core::RunnerGone{});
        // The handler can only run after a SIGCONT.
        EXPECT_IN_CHILD(wait_until([] { return shared_state->stop_signals[0] == 1; }));
        EXPECT_IN_CHILD(wait_until([&] {
          enforcer.on_children(now);
          return listener.events == kStopped + "continued;";
        }));
        EXPECT_IN_CHILD(wait_until([] { return shared_state->stop_signals[1] == 1; }));
        tick_until_finished(enforcer, {.stop = TimePoint::past(), .kill = TimePoint::past()});
      });
}

TEST_CASE("survivors are reported after the kill timeout") {
  SKIP_UNLESS(test::is_root());
  enforce(
      [] {
        shared_state->pids[0] = ::getpid();
        test::wait_or_exit([] { return shared_state->go.load(); });
      },
      [](Enforcer& enforcer, Listener& listener, TimePoint now) {
        await({0});
        EXPECT_IN_CHILD(::setresuid(65534, 65534, 65534) == 0);
        const core::Deadlines expired{.stop = now, .kill = now};
        enforcer.tick(now, expired);
        enforcer.tick(now + kUnkillableTimeout - Duration::nanoseconds(1), expired);
        EXPECT_IN_CHILD(listener.events == "stop_deadline;");
        enforcer.tick(now + kUnkillableTimeout, expired);
        EXPECT_IN_CHILD(listener.events == "stop_deadline;survivors;");
        EXPECT_IN_CHILD(listener.reported == Event::Pids{shared_state->pids[0]});
        shared_state->go = true;
      });
}

}  // namespace
}  // namespace redlock::guard
