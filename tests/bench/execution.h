// Runs a program once and measures it from before it is spawned until it is reaped.
#pragma once

#include <sys/types.h>

#include <string>
#include <vector>

namespace redlock::bench {

/// CPU time and page faults include reaped descendants. Unlike wall time, they are largely
/// independent of other load.
struct Execution {
  int status = 0;  ///< exit status, or 128 + the signal
  double wall_ms = 0;
  double cpu_ms = 0;
  double faults = 0;
  double started_ms = 0;  ///< on clock_ms()
  double ended_ms = 0;    ///< on clock_ms()
  std::string out;        ///< limited to the pipe capacity
  std::string err;
};

/// Milliseconds on CLOCK_REALTIME, the clock of the server's MONITOR lines.
double clock_ms();

/// stdin is /dev/null. Calls fatal() if the program cannot be started.
Execution execute(const std::vector<std::string>& argv);

/// Starts a program with this process's standard streams. The caller must reap it. Calls fatal() if
/// the program cannot be started.
pid_t spawn(const std::vector<std::string>& argv);

/// Converts a status from wait() to the exit status, or 128 + the signal.
int exit_status(int wait_status);

/// Returns a null-terminated array for exec() that points into `argv`.
std::vector<char*> exec_arguments(const std::vector<std::string>& argv);

/// Prints `message` and exits with status 70.
[[noreturn]] void fatal(const std::string& message);

}  // namespace redlock::bench
