#include "inspect/problem.h"

#include "config/exit_code.h"

namespace redlock::inspect {

int exit_status_of(const std::vector<Problem>& problems) {
  int code = config::kExitUnavailable;
  for (const Problem& problem : problems) {
    if (problem.code == redis::Failure::Kind::refused) code = config::kExitDenied;
    if (problem.code == redis::Failure::Kind::misconfigured) code = config::kExitConfig;
  }
  return code;
}

}  // namespace redlock::inspect
