// The signals that a run has received from outside its tree, and whether they have stopped the job.
//
// A job is *stopped* by TERM, INT or QUIT. A job may also ignore HUP or reload, so HUP stops it
// only if COMMAND, or its last leftover process, ends within 10 s. A *hangup* has no such limit if
// COMMAND catches it, because a shell runs its trap only after the current command.
//
// Every HUP for a run with a terminal counts as a hangup. That terminal need not be the one that
// has hung up: sudo keeps its own, and passes the signal on.
#pragma once

#include <bitset>
#include <csignal>
#include <cstddef>
#include <optional>

#include "base/time.h"

namespace redlock::core {

/// Whether the signal conventionally requests termination; COMMAND defines what the others mean.
bool requests_termination(int signal);
/// Whether its default action terminates a process. Excludes PIPE, which our own output can raise.
bool terminates_by_default(int signal);
/// Whether it is HUP, or requests termination.
bool may_stop_job(int signal);

struct SignalArrived {
  int number = 0;
  bool from_kernel = false;           ///< from the terminal, its hang-up, or a timer
  bool delivered_to_command = false;  ///< the kernel also delivered it to COMMAND
  bool from_tree = false;             ///< sent by COMMAND, or by a descendant that still exists
  bool has_terminal = false;          ///< the run has started with a controlling terminal
  bool is_caught = false;             ///< a HUP, and COMMAND has a handler for it
};

/// The signal that has stopped a job.
struct StopCause {
  int signal = 0;
  TimePoint at;                ///< when the runner has read it
  bool follows_exit = false;   ///< COMMAND had already exited
  bool may_be_reload = false;  ///< a HUP that is no hangup
};

class ReceivedSignals {
 public:
  /// Call it for each signal from the attempt to start COMMAND until the end of its processes.
  void add(TimePoint now, const SignalArrived& signal);
  /// Call these with the times at which COMMAND and its last leftover process have exited.
  void on_exit(TimePoint at);
  void on_end(TimePoint at);

  /// Empty until the job is stopped. The first cause counts, but one that may be a reload only if
  /// there is no other. Among TERM, INT and QUIT, `signal` is the last.
  const std::optional<StopCause>& stop() const;
  /// The job is stopped if it ends before this time.
  TimePoint stopped_until() const { return termination_ ? TimePoint::never() : hups_until_; }
  /// Whether TERM, INT or QUIT has arrived, whose sender usually waits for the run to exit.
  bool has_termination() const { return termination_.has_value(); }
  /// Whether a process has sent `signal` while COMMAND ran.
  bool was_sent(int signal) const { return sent_.test(static_cast<std::size_t>(signal)); }
  /// The last signal that terminates a process by default, or 0.
  int last_fatal() const { return last_fatal_; }
  /// See Verdict::forwarded_signal.
  int forwarded() const { return forwarded_; }
  /// Whether the terminal has hung up while COMMAND ran, and the kernel has told only the runner.
  bool command_missed_hangup() const { return command_missed_hangup_; }

 private:
  void add_hup(TimePoint now, const SignalArrived& signal);
  bool has_hangup_stop() const { return hup_stop_ && !hup_stop_->may_be_reload; }

  bool has_exited_ = false;
  std::bitset<NSIG> sent_;
  int last_fatal_ = 0;
  int forwarded_ = 0;
  bool command_missed_hangup_ = false;
  std::optional<StopCause> termination_;
  /// The latest series of HUPs, of which a hangup causes several, and the end of its window.
  StopCause hups_;
  TimePoint hups_until_ = TimePoint::past();
  std::optional<StopCause> hup_stop_;  ///< a series that an end has followed in time
};

}  // namespace redlock::core
