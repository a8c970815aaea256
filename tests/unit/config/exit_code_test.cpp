#include <doctest/doctest.h>
#include <signal.h>

#include <cerrno>
#include <set>

#include "config/exit_code.h"

namespace redlock::config {
namespace {

using core::Ending;

TEST_CASE("each outcome has its documented exit status") {
  struct Row {
    Ending ending;
    int value;
    int code;
    int signal;
  };
  const Row rows[] = {
      {Ending::command_exited, 0, 0, 0},
      {Ending::command_exited, 1, 1, 0},
      {Ending::command_exited, 75, 75, 0},
      {Ending::command_exited, 255, 255, 0},
      {Ending::command_killed, SIGTERM, 143, SIGTERM},
      {Ending::command_killed, SIGKILL, 137, SIGKILL},
      {Ending::command_killed, SIGSEGV, 139, SIGSEGV},
      {Ending::interrupted, SIGINT, 130, SIGINT},
      {Ending::held, 0, 75, 0},
      {Ending::late, 0, 75, 0},
      {Ending::unavailable, 0, 69, 0},
      {Ending::denied, 0, 77, 0},
      {Ending::misconfigured, 0, 78, 0},
      {Ending::not_executable, ENOENT, 127, 0},
      {Ending::not_executable, EACCES, 126, 0},
      {Ending::not_executable, ENOTDIR, 126, 0},
      {Ending::not_executable, ENOEXEC, 126, 0},
      {Ending::not_executable, E2BIG, 126, 0},
      {Ending::not_started, EAGAIN, 71, 0},
      {Ending::max_run, 0, 124, 0},
      {Ending::lost, 0, 122, 0},
      {Ending::survivors, 0, 123, 0},
  };
  for (const Row& row : rows) {
    CAPTURE(static_cast<int>(row.ending));
    CAPTURE(row.value);
    const ProcessExit end = process_exit({.ending = row.ending, .value = row.value}, 75);
    CHECK(end.code == row.code);
    CHECK(end.signal == row.signal);
  }
}

TEST_CASE("every exit status and signal of COMMAND is propagated") {
  for (int status = 0; status <= 255; ++status) {
    const ProcessExit end = process_exit({.ending = Ending::command_exited, .value = status}, 75);
    CHECK(end.code == status);
    CHECK(end.signal == 0);
  }
  for (int signal = 1; signal <= SIGRTMAX; ++signal) {
    const ProcessExit end = process_exit({.ending = Ending::command_killed, .value = signal}, 75);
    CHECK(end.code == 128 + signal);
    CHECK(end.signal == signal);
  }
}

TEST_CASE("-E applies only to a held lock and to skipped runs") {
  for (const int code : {0, 1, 99, 255}) {
    CAPTURE(code);
    CHECK(process_exit({.ending = Ending::held}, code).code == code);
    CHECK(process_exit({.ending = Ending::command_exited, .value = 75}, code).code == 75);
    CHECK(process_exit({.ending = Ending::unavailable}, code).code == 69);
    CHECK(process_exit({.ending = Ending::lost}, code).code == 122);
    CHECK(process_exit({.ending = Ending::unavailable}, code, true).code == code);
    CHECK(process_exit({.ending = Ending::denied}, code, true).code == code);
    CHECK(process_exit({.ending = Ending::misconfigured}, code, true).code == 78);
  }
}

TEST_CASE("the exit statuses are distinct") {
  const std::set<int> codes = {kExitUsage,  kExitUnavailable, kExitInternal,      kExitOsError,
                               kExitHeld,   kExitDenied,      kExitConfig,        kExitLost,
                               kExitMaxRun, kExitSurvivors,   kExitNotExecutable, kExitNotFound};
  CHECK(codes == std::set<int>{64, 69, 70, 71, 75, 77, 78, 122, 123, 124, 126, 127});
}

}  // namespace
}  // namespace redlock::config
