#include "core/verdict.h"

#include "base/assert.h"

namespace redlock::core {

bool is_routine(const Verdict& verdict) {
  const Ending ending = verdict.ending;
  if (ending == Ending::command_exited) return verdict.forwarded_signal == 0;
  return ending == Ending::held || ending == Ending::paused || ending == Ending::already_done ||
         ending == Ending::exhausted || ending == Ending::late;
}

const char* result_name(const Verdict& verdict) {
  switch (verdict.ending) {
    case Ending::command_exited:
      return verdict.value == 0 ? "success" : "failure";
    case Ending::command_killed:
      return "killed";
    case Ending::held:
      return "held";
    case Ending::paused:
      return "paused";
    case Ending::already_done:
      return "already_done";
    case Ending::exhausted:
      return "exhausted";
    case Ending::late:
      return "too_late";
    case Ending::unavailable:
      return "unavailable";
    case Ending::denied:
      return "denied";
    case Ending::misconfigured:
      return "misconfigured";
    case Ending::interrupted:
      return "interrupted";
    case Ending::not_executable:
    case Ending::not_started:
    case Ending::not_joined:
      return "not_started";
    case Ending::max_run:
      return "max_run";
    case Ending::lost:
      return "lost";
    case Ending::survivors:
      return "survivors";
  }
  RR_UNREACHABLE();
}

}  // namespace redlock::core
