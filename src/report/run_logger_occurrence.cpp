// Messages about the occurrence of a run.
#include <fmt/format.h>

#include "core/incident.h"
#include "report/occurrence_text.h"
#include "report/run_logger.h"
#include "store/occurrences.h"

namespace redlock::report {

std::string RunLogger::occurrence_name() const {
  return report::occurrence_name(config_.lock.occurrence.id);
}

void RunLogger::log_occurrence_start() {
  const std::uint32_t limit = config_.lock.occurrence.max_starts;
  log_.info(fmt::format("{}, attempt {}{}", occurrence_name(),
                        run_.lease().other_starts().size() + 1,
                        limit == 0 ? "" : fmt::format(" of {}", limit)));
}

void RunLogger::log_already_done() {
  const core::Start success = run_.lease().result().value_or(core::Start());
  const bool signalled = store::details_of(success).forwarded_signal != 0;
  log_.warning(fmt::format("already done: {} ran {}{}", occurrence_name(), origin_text(success),
                           signalled ? " and " + ending_text(success) : ""));
}

/// A host reports its own failure. If it has died instead, that is an incident.
void RunLogger::log_exhausted() {
  if (core::unfinished_last_attempt(run_.lease(), {core::Ending::exhausted})) return;
  log_.warning(exhausted_text(config_.lock.occurrence.id, run_.lease().other_starts()));
}

void RunLogger::log_unrecorded() {
  const std::optional<core::Start>& result = run_.lease().result();
  const bool succeeded = result && result->state == core::Start::State::succeeded;
  log_.error(fmt::format("cannot record the {} of {}{}: {}{}", succeeded ? "success" : "failure",
                         occurrence_name(), servers_.size() > 1 ? " on a quorum" : "",
                         reasons_.of_release(),
                         succeeded ? "; other runs may repeat it or report it as failed" : ""));
}

}  // namespace redlock::report
