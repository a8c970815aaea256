// The result of a run, and its name in reports. config/exit_code.h maps it to the exit status.
#pragma once

#include "base/time.h"

namespace redlock::core {

struct CommandStatus {
  bool signalled = false;
  int value = 0;  ///< exit status, or the signal
  bool dumped_core = false;
};

enum class Ending {
  command_exited,  ///< value: its exit status
  command_killed,  ///< value: the terminating signal
  held,            ///< the lock is held elsewhere
  paused,          ///< the job is paused
  already_done,    ///< the occurrence has succeeded in another run
  exhausted,       ///< the occurrence has used up --attempts
  late,            ///< --max-delay has passed, and nothing else prevents the start
  unavailable,     ///< no quorum of servers, or a split vote
  denied,          ///< authentication or permission error
  misconfigured,   ///< the servers cannot hold a lock
  interrupted,     ///< value: the signal that ended the run before COMMAND started
  not_executable,  ///< value: errno of exec
  not_started,     ///< value: errno of fork
  max_run,         ///< --max-run reached
  lost,            ///< lease lost while COMMAND ran, or the guard died; no process is left
  survivors,       ///< a process of the tree could not be killed
  not_joined,      ///< the lease that a nested run tried to join has ended, or is on other servers
};

struct Verdict {
  Ending ending = Ending::unavailable;
  int value = 0;
  bool dumped_core = false;
  /// command_exited: the TERM, INT or QUIT that another process sent while COMMAND ran, or the
  /// last such signal or HUP for its leftover processes. For a stopped attempt, the same as
  /// `value`. Otherwise 0.
  int forwarded_signal = 0;
  /// command_killed, although COMMAND has exited with 0; see SupervisionConfig::fails_if_stopped.
  bool is_stopped_attempt = false;

  bool is_success() const { return ending == Ending::command_exited && value == 0; }
};

/// Whether the result by itself needs no attention, so that -q does not report it: COMMAND has
/// exited without being told to, or a quorum has given a reason not to start it. See
/// core/incident.h for what such a run may have to report nevertheless.
bool is_routine(const Verdict& verdict);

/// Returns one of kResultNames.
const char* result_name(const Verdict& verdict);
inline constexpr const char* kResultNames[] = {
    "success",       "failure",     "killed",      "held",    "unavailable", "denied",
    "misconfigured", "interrupted", "not_started", "max_run", "lost",        "survivors",
    "already_done",  "exhausted",   "paused",      "too_late"};

/// The result of a run as stored in the servers' history.
struct RunEnd {
  Verdict verdict;
  /// From the acquisition until the last leftover process exited.
  Duration took;
  /// The lease was lost, but COMMAND kept running.
  bool lost_lock = false;
};

}  // namespace redlock::core
