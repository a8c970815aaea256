// Frees the lock of a holder that does not stop, without the 30 s that --break would take.
#pragma once

#include <doctest/doctest.h>

#include <csignal>
#include <cstdint>
#include <string>

#include "support/base/text.h"
#include "support/base/wait.h"
#include "support/processes/launch.h"

namespace redlock::test {

/// Starts `command`, a --break without -q. Returns once it waits for the job, or has exited.
inline Run start_break(const Launch& command) {
  Run run = command.start();
  REQUIRE(wait_until([&run] { return contains(run.err(), "for the job to stop") || run.ended(); }));
  return run;
}

/// Interrupts `command` if it waits for the job, and repeats it with a clock that is a minute
/// ahead. `offset` is how many seconds its clock is ahead already. Returns the last result.
inline ProcessResult break_twice(Launch command, std::int64_t offset = 0) {
  Run first = start_break(command);
  if (first.ended()) return first.wait();

  first.signal(SIGKILL);
  first.wait();
  return command.env("LD_PRELOAD", RR_CLOCK_AHEAD)
      .env("RR_AHEAD", std::to_string(offset + 60))
      .run();
}

}  // namespace redlock::test
