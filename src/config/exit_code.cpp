#include "config/exit_code.h"

#include <cerrno>

#include "base/assert.h"

namespace redlock::config {

ExitCode exec_failure_code(int error) {
  return error == ENOENT ? kExitNotFound : kExitNotExecutable;
}

ProcessExit process_exit(const core::Verdict& verdict, int held_code, bool skip_on_error) {
  switch (verdict.ending) {
    case core::Ending::command_exited:
      return {.code = verdict.value};
    case core::Ending::command_killed:
    case core::Ending::interrupted:
      return {.code = 128 + verdict.value, .signal = verdict.value};
    case core::Ending::already_done:
      return {.code = 0};
    case core::Ending::held:
    case core::Ending::paused:
    case core::Ending::exhausted:
    case core::Ending::late:
      return {.code = held_code};
    case core::Ending::unavailable:
      return {.code = skip_on_error ? held_code : kExitUnavailable};
    case core::Ending::denied:
      return {.code = skip_on_error ? held_code : kExitDenied};
    case core::Ending::misconfigured:
      return {.code = kExitConfig};
    case core::Ending::not_executable:
      return {.code = exec_failure_code(verdict.value)};
    case core::Ending::not_started:
    case core::Ending::not_joined:
      return {.code = kExitOsError};
    case core::Ending::max_run:
      return {.code = kExitMaxRun};
    case core::Ending::lost:
      return {.code = kExitLost};
    case core::Ending::survivors:
      return {.code = kExitSurvivors};
  }
  RR_UNREACHABLE();
}

}  // namespace redlock::config
