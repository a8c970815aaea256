// Simulated servers, hosts and network around the real Lease, Supervision, Run and StopSequence.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>
#include <vector>

#include "sim/simulator/checks/checks.h"
#include "sim/simulator/host.h"
#include "sim/simulator/mail.h"
#include "sim/simulator/plan.h"
#include "sim/simulator/schedule.h"
#include "sim/simulator/server.h"
#include "sim/simulator/trace.h"

namespace redlock::sim {

struct Counts {
  std::uint64_t events = 0;
  std::uint64_t steps = 0;  ///< of the core
  std::uint64_t runs = 0;
  std::uint64_t requests = 0;  ///< to servers
  std::uint64_t jobs = 0;
  std::uint64_t losses = 0;
  /// Runs that ended with "held", "paused" or "unavailable".
  std::uint64_t gave_up = 0;
  /// Runs whose missed fallback is one of the exceptions in plan.h.
  std::uint64_t excused_fallbacks = 0;
  std::uint64_t already_done = 0;
  std::uint64_t exhausted = 0;
  std::uint64_t late = 0;
  std::uint64_t paused = 0;
  std::uint64_t heals = 0;
  std::uint64_t restarts = 0;
  std::uint64_t deaths = 0;
  std::uint64_t stopped_attempts = 0;  ///< jobs that have exited with 0, and count as killed
  std::uint64_t awaited_children = 0;
  std::uint64_t keepers = 0;
  std::uint64_t awaited_expiries = 0;
  // The peak values observed by checks_rate.cpp.
  std::size_t peak_requests = 0;
  std::size_t peak_fault_free_requests = 0;
  std::size_t peak_waiting_requests = 0;
  std::size_t peak_idle_wakeups = 0;
};

class World {
 public:
  explicit World(const Plan& plan, bool readable = false);
  World(const World&) = delete;
  World& operator=(const World&) = delete;
  ~World();

  /// Runs the next event and all checks; false if there is no event before `end`.
  bool step(TimePoint end);
  /// Ends all faults permanently.
  void end_faults();
  /// never() until end_faults() is called.
  TimePoint faults_ended_at() const { return faults_ended_at_; }
  /// Whether the server and its links are exempt from faults.
  bool is_fault_free(std::size_t server) const;

  // Used by the simulated components.
  void record(std::size_t host, std::string_view what, std::size_t server = Trace::kNone,
              std::uint64_t value = 0) {
    trace.record(schedule.now(), host, what, server, value);
  }
  std::uint64_t next_run() { return ++runs_; }
  Duration kill_time() { return rng.up_to(plan.max_kill_time); }
  void for_links_of(std::size_t server, const std::function<void(Link&)>& what);
  void run_is_over(Host& host) {
    if (on_run_over) on_run_over(host);
  }

  const Plan plan;
  Schedule schedule;
  Rng rng;
  Trace trace;
  Counts counts;
  Checks checks;
  Mailbox mail;
  std::vector<std::unique_ptr<Server>> servers;
  std::vector<std::unique_ptr<Host>> hosts;
  /// Called when a host is ready for its next command.
  std::function<void(Host&)> on_run_over;
  /// Called when a server has written its occurrence record.
  std::function<void(Server&)> on_record_written;

 private:
  std::uint64_t runs_ = 0;
  TimePoint faults_ended_at_ = TimePoint::never();
  TimePoint last_step_ = TimePoint::past();
  int steps_at_once_ = 0;
};

}  // namespace redlock::sim
