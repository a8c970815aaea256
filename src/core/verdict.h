// How a run ended, and how that is told to others.
#pragma once

#include "base/time.h"

namespace redlock::core {

/// How COMMAND ended.
struct CommandStatus {
  bool signalled = false;
  int value = 0;  ///< exit status, or the signal
  bool dumped_core = false;
};

/// What a run amounted to.
enum class Ending {
  command_exited,  ///< value: its exit status
  command_killed,  ///< value: the signal it died of
  held,            ///< the lock is held elsewhere
  unavailable,     ///< no quorum of servers, or nobody won their vote
  denied,          ///< credentials or rights refused
  misconfigured,   ///< the servers cannot hold a lock
  interrupted,     ///< value: the signal that ended us before COMMAND started
  not_executable,  ///< value: errno of exec
  not_started,     ///< value: errno of fork
  max_run,         ///< --max-run reached
  lost,            ///< lease lost while COMMAND ran, or the guard died; everything is dead
  survivors,       ///< something of COMMAND could not be killed
};

struct Verdict {
  Ending ending = Ending::unavailable;
  int value = 0;
  bool dumped_core = false;
};

/// One word: success, failure, killed, held, unavailable, denied, misconfigured, interrupted,
/// not_started, max_run, lost, survivors.
const char* outcome_of(const Verdict& verdict);
/// All words that outcome_of() gives.
inline constexpr const char* kOutcomes[] = {
    "success",       "failure",     "killed",      "held",    "unavailable", "denied",
    "misconfigured", "interrupted", "not_started", "max_run", "lost",        "survivors"};

/// The end of a run, for the history that servers keep.
struct RunEnd {
  Verdict verdict;
  /// From the acquisition until nothing of COMMAND was left.
  Duration took;
  /// The lease had been lost, and COMMAND went on.
  bool lost_lock = false;
};

}  // namespace redlock::core
