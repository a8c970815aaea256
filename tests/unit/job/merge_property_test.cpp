// Compares the merged history with the true sequence of runs. Each scenario draws the runs, applies
// their requests to a model of each server's history, and gives some servers and one clock a fault.
#include <doctest/doctest.h>
#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <memory>
#include <random>
#include <string>
#include <vector>

#include "support/base/wall_time.h"
#include "support/runner/seed.h"
#include "support/runner/test_size.h"
#include "unit/job/stored_job.h"

namespace redlock::job::merge_property {
namespace {

using store::RunState;

/// All times are in ms since the epoch.
using Ms = std::int64_t;
constexpr Ms kSecond = 1000;
constexpr Ms kHour = 3600 * kSecond;
constexpr Ms kLeaseTime = 30 * kSecond;
/// The merge treats times that differ by two seconds as equal, and tokens have whole seconds.
constexpr Ms kTolerance = 3 * kSecond;
constexpr Ms kGrid = 20 * kSecond;

Ms on_grid(Ms time) {
  return time / kGrid * kGrid;
}

struct TrueRun {
  std::uint32_t number = 0;
  Ms start = 0;
  /// For `unknown`, when the host has died; for `running`, the time of the merge.
  Ms end = 0;
  RunState state = RunState::success;
  /// The start by the clock of the host.
  Ms host_time = 0;
  /// If set, a contender has got the key on this server first, and has released it again.
  std::optional<std::size_t> contended_server = {};

  bool has_result() const { return state == RunState::success || state == RunState::failure; }
  std::string id() const { return test::StoredRun{.number = number}.id(); }

  /// The lease of a run without a result outlasts its `end`.
  test::StoredJob::RunPointer stored() const {
    return std::make_shared<test::StoredRun>(
        test::StoredRun{.number = number,
                        .start = start / kSecond,
                        .skew = (host_time - start) / kSecond,
                        .end = (has_result() ? end : end + kLeaseTime) / kSecond,
                        .result = has_result() ? state : RunState::running});
  }
};

struct Fault {
  enum class Kind {
    none,
    frozen,      ///< executes the requests between `from` and `until` at `until`, in any order
    stale,       ///< never receives those requests
    data_loss,   ///< restarts empty at `from`
    down,        ///< cannot be read
    clock_step,  ///< its clock jumps by `step` at `from`
  };
  Kind kind = Kind::none;
  Ms from = 0;
  Ms until = 0;
  Ms step = 0;
};

/// Decides whether and when the requests of the runs reach the keys of a server with a fault.
class FaultyServer {
 public:
  using RunPointer = test::StoredJob::RunPointer;

  explicit FaultyServer(const Fault& fault) : fault_(fault) {}

  /// Returns the fencing token that the server issues in time, or 0.
  std::uint64_t acquire(const RunPointer& run) {
    return execute(run->start * kSecond, {run, Request::Kind::acquire}) ? keys_.counter() : 0;
  }
  void raise(Ms time, std::uint64_t fence) {
    if (!is_absent(time)) keys_.raise(fence);
  }
  void release(const RunPointer& run) {
    execute(run->end * kSecond, {run, Request::Kind::release});
  }
  void roll_back(const RunPointer& attempt) {
    execute(attempt->start * kSecond, {attempt, Request::Kind::roll_back});
  }

  /// `running` is the run that holds the lock, if any, and `fence` is its fencing token.
  JobCopy read(Ms now, const RunPointer& running, std::uint64_t fence) {
    if (fault_.kind == Fault::Kind::down) return test::failed_copy();
    advance_to(now);

    // The holder restores its key on a server that lacks it.
    if (running && !keys_.read(clock(now)).locks[0].exists) {
      keys_.raise(fence - 1);
      keys_.acquire(running,
                    clock(std::max(running->start * kSecond, std::min(fault_.until, now))));
    }
    return keys_.read(clock(now));
  }

  /// Decides the order in which a frozen server serves the connections of different runs.
  std::mt19937_64 order;

 private:
  struct Request {
    enum class Kind { acquire, release, roll_back };
    RunPointer run;
    Kind kind;
  };

  bool is_absent(Ms time) const {
    const bool has_window = fault_.kind == Fault::Kind::frozen || fault_.kind == Fault::Kind::stale;
    return has_window && time >= fault_.from && time < fault_.until;
  }

  /// The server's time, in seconds.
  std::int64_t clock(Ms time) const {
    const bool has_stepped = fault_.kind == Fault::Kind::clock_step && time >= fault_.from;
    return (has_stepped ? time + fault_.step : time) / kSecond;
  }

  bool execute(Ms time, const Request& request) {
    advance_to(time);
    if (!is_absent(time)) return apply(time, request);
    if (fault_.kind != Fault::Kind::frozen) return false;
    if (connections_.empty() || connections_.back().front().run != request.run)
      connections_.emplace_back();
    connections_.back().push_back(request);
    return false;
  }

  void advance_to(Ms time) {
    if (fault_.kind == Fault::Kind::data_loss && time >= fault_.from) {
      const Ms restart = fault_.from;
      *this = FaultyServer({.until = restart});
    }
    if (time < fault_.until) return;
    std::ranges::shuffle(connections_, order);
    for (const std::vector<Request>& requests : std::exchange(connections_, {})) {
      for (const Request& request : requests) apply(fault_.until, request);
    }
  }

  /// Returns whether the request has acquired the lock.
  bool apply(Ms time, const Request& request) {
    if (request.kind == Request::Kind::release) keys_.release(request.run, clock(time));
    if (request.kind == Request::Kind::roll_back) keys_.cancel(request.run, clock(time));
    return request.kind == Request::Kind::acquire && keys_.acquire(request.run, clock(time));
  }

  Fault fault_;
  /// The requests that are waiting while the server is frozen.
  std::vector<std::vector<Request>> connections_;
  test::StoredJob keys_;
};

class Scenario {
 public:
  /// `faulty` of the `servers` get a fault. If those are a minority, one clock may be wrong too;
  /// otherwise the first of them is down.
  Scenario(std::uint64_t seed, std::size_t servers, std::size_t faulty) : random_(seed) {
    const bool is_minority = faulty <= servers / 2;
    const Clock wrong = is_minority ? static_cast<Clock>(between(0, 3)) : Clock::none;
    // Runs start and servers recover on a grid, and a wrong clock is off by half a step. No merge
    // could tell the truth if a wrong clock agreed with a late record by coincidence.
    const Ms error = on_grid(between(-48 * kHour, 48 * kHour)) + kGrid / 2;
    draw_runs(servers, wrong == Clock::host ? error : 0);
    std::vector<Fault> faults(servers);
    for (std::size_t i = 0; i < faulty; ++i) {
      const Ms from = between(runs.front().start - kHour, now - kGrid);
      // A server that has only just recovered is the most misleading.
      const Ms until = between(0, 1) == 0 ? now : on_grid(between(from + kGrid, now + kGrid / 2));
      faults[i] = {static_cast<Fault::Kind>(between(1, 4)), from, until, error};
    }
    if (!is_minority) faults[0].kind = Fault::Kind::down;
    if (wrong == Clock::server && faulty > 0) faults[0].kind = Fault::Kind::clock_step;
    std::ranges::shuffle(faults, random_);
    const Ms reader_time = wrong == Clock::reader ? now + error : now;
    history = test::merged(execute_runs(faults), {}, reader_time / kSecond).history;
  }

  /// The time since the last success.
  std::optional<Ms> success_age() const {
    const auto last = std::find_if(runs.rbegin(), runs.rend(), [](const TrueRun& run) {
      return run.state == RunState::success;
    });
    return last == runs.rend() ? std::nullopt : std::optional(now - last->end);
  }

  /// The earliest first.
  std::vector<TrueRun> runs;
  Ms now = test::kMergeTime * kSecond;
  RunHistory history;

 private:
  enum class Clock { none, host, server, reader };

  Ms between(Ms low, Ms high) {
    return low + static_cast<Ms>(random_() % static_cast<std::uint64_t>(high - low + 1));
  }

  void draw_runs(std::size_t servers, Ms host_error) {
    // Rare successes are evicted, which leaves only their age.
    const Ms success_percent = between(0, 1) == 0 ? 4 : 60;
    for (Ms count = between(1, 70); count > 0; --count) {
      TrueRun run{.number = static_cast<std::uint32_t>(runs.size() + 1), .start = now};
      run.end = run.start + on_grid(between(0, kHour));
      if (between(1, 100) > success_percent)
        run.state = between(0, 9) == 0 ? RunState::unknown : RunState::failure;
      run.host_time = run.start + (between(0, 2) == 0 ? host_error : 0);
      if (between(0, 4) == 0) run.contended_server = random_() % servers;
      now = run.end + on_grid(between(2 * kLeaseTime, 2 * kHour));
      runs.push_back(run);
    }
    if (between(0, 2) > 0) return;
    runs.back().state = RunState::running;
    now = runs.back().end;
  }

  JobCopies execute_runs(const std::vector<Fault>& faults) {
    std::vector<FaultyServer> servers(faults.begin(), faults.end());
    for (FaultyServer& server : servers) server.order.seed(random_());

    std::uint64_t fence = 0;
    FaultyServer::RunPointer last;
    for (const TrueRun& run : runs) {
      if (run.contended_server) {
        const auto attempt = TrueRun{.number = ~run.number,
                                     .start = run.start,
                                     .end = run.start + kLeaseTime,
                                     .host_time = run.start + between(0, 1) * kSecond}
                                 .stored();
        servers[*run.contended_server].acquire(attempt);
        servers[*run.contended_server].roll_back(attempt);
      }
      last = run.stored();
      fence = 0;
      for (FaultyServer& server : servers) fence = std::max(fence, server.acquire(last));
      for (FaultyServer& server : servers) {
        server.raise(run.start, fence);
        if (run.has_result()) server.release(last);
      }
    }

    if (runs.back().state != RunState::running) last = nullptr;
    JobCopies copies;
    for (FaultyServer& server : servers) copies.push_back(server.read(now, last, fence));
    return copies;
  }

  std::mt19937_64 random_;
};

/// The first difference between the merged and the true history; empty if there is none.
std::string first_difference(const Scenario& scenario) {
  const std::vector<Run>& shown = scenario.history.runs;
  // Each failed attempt can evict one more entry.
  const std::size_t expected = std::min(scenario.runs.size(), store::kMaxHistoryEntries - 1);
  if (shown.size() < expected)
    return fmt::format("{} of {} runs are shown", shown.size(), scenario.runs.size());
  auto truth = scenario.runs.rbegin();
  for (const Run& run : shown) {
    // A stale server can fill the last place with an older run.
    if (&run - shown.data() == static_cast<std::ptrdiff_t>(expected))
      truth =
          std::find_if(truth, scenario.runs.rend(), [&](auto& one) { return one.id() == run.id; });
    if (truth == scenario.runs.rend()) return fmt::format("run '{}' is invented", run.id);
    const Ms age = scenario.now - (truth->has_result() ? truth->end : truth->start);
    if (run.id != truth->id() || run.state != truth->state ||
        std::abs(run.age.ms() - age) > kTolerance) {
      return fmt::format("run '{}' ({}, {} ms old) is shown for {} ({} ms old)", run.id,
                         run.state_name(), run.age.ms(), truth->id(), age);
    }
    ++truth;
  }
  const std::optional<Duration>& success = scenario.history.success_age;
  const Ms age = success ? success->ms() : -kHour;
  const Ms true_age = scenario.success_age().value_or(-kHour);
  const Duration best_case =
      scenario.history.unconfirmed_success_age.value_or(Duration::infinite());
  if (std::abs(age - true_age) <= kTolerance && best_case >= success.value_or(best_case)) return "";
  return fmt::format("the last success is {} ms old, not {} ms", true_age, age);
}

TEST_CASE("a faulty minority and one wrong clock cannot invent, hide or age a run") {
  const std::uint64_t first = test::test_seed();
  for (std::uint64_t seed = first; seed < first + test::full_or_quick(20'000U, 2000U); ++seed) {
    const std::size_t servers = seed % 2 == 0 ? 3 : 5;
    const std::string difference = first_difference({seed, servers, servers / 2});
    REQUIRE_MESSAGE(difference.empty(), "RR_TEST_SEED=", seed, ": ", difference);
  }
}

TEST_CASE("with one of three servers down and another faulty, --within is right or unknown") {
  const std::uint64_t first = test::test_seed();
  for (std::uint64_t seed = first; seed < first + test::full_or_quick(10'000U, 1000U); ++seed) {
    const Scenario scenario(seed, 3, 2);
    if (!scenario.history.is_complete) continue;
    const auto within = [&scenario](Ms span) {
      return scenario.history.has_succeeded(Duration::milliseconds(span));
    };
    const std::optional<Ms> age = scenario.success_age();
    const bool is_wrong = within(age.value_or(1000 * kHour) - kTolerance) == Answer::yes ||
                          (age && within(*age + kTolerance) == Answer::no);
    REQUIRE_MESSAGE(!is_wrong, "RR_TEST_SEED=", seed);
  }
}

}  // namespace
}  // namespace redlock::job::merge_property
