// One run: connects the lease to the supervision of COMMAND. Both the program and the simulator
// drive this class: they pass inputs, perform the effects and send Tick after each loop iteration.
#pragma once

#include <variant>
#include <vector>

#include "base/time.h"
#include "core/lease.h"
#include "core/supervision.h"

namespace redlock::core {

struct RunConfig {
  LeaseConfig lease;
  SupervisionConfig supervision;
};

using RunInput =
    std::variant<Begin, ServerLink, ServerReply, Notified, ClockJumped, Started, ExecFailed,
                 StartDeclined, StartFailed, CommandEnded, ProcessesEnded, StopDeadlineReached,
                 MaxRunReached, Survivors, KeeperStarted, GuardDied, CommandSuspended,
                 CommandContinued, Resumed, SignalArrived, Tick>;

/// The caller performs the alternatives from Send to Finish; the others report what has happened.
using RunEffect =
    std::variant<Send, Spawn, Publish, StopTree, Forward, JobStopped, StartKeeper, LeaveSurvivors,
                 EndLeftovers, KillGuard, KillTree, SuspendSelf, Finish, Granted, Extended, Lost,
                 Retaken, GaveUp, Released, Suspended>;
using RunEffects = std::vector<RunEffect>;

class Run {
 public:
  /// `random` must outlive the run.
  Run(const RunConfig& config, const Random& random);

  [[nodiscard]] RunEffects step(TimePoint now, const RunInput& input);
  /// When step(Tick) is due if no other input comes first.
  TimePoint wakeup() const;

  bool done() const { return supervision_.state() == Supervision::State::done; }
  const Lease& lease() const { return lease_; }
  const Supervision& supervision() const { return supervision_; }

 private:
  void feed_lease(TimePoint now, const LeaseInput& input);
  void feed_supervision(TimePoint now, const SupervisionInput& input);

  Lease lease_;
  Supervision supervision_;
  RunEffects effects_;
};

}  // namespace redlock::core
