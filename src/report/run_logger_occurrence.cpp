// Messages about the occurrence of a run.
#include <fmt/format.h>

#include "report/occurrence_text.h"
#include "report/run_logger.h"

namespace redlock::report {

std::string RunLogger::occurrence_name() const {
  return fmt::format("occurrence '{}'", printable_occurrence(config_.lock.occurrence.id));
}

void RunLogger::log_occurrence_start() {
  const std::uint32_t limit = config_.lock.occurrence.max_starts;
  log_.info(fmt::format("{}, attempt {}{}", occurrence_name(),
                        run_.lease().other_starts().size() + 1,
                        limit == 0 ? "" : fmt::format(" of {}", limit)));
}

void RunLogger::log_already_done() {
  log_.warning(fmt::format("already done: {} ran {}", occurrence_name(),
                           origin_text(run_.lease().result().value_or(core::Start()))));
}

void RunLogger::log_exhausted() {
  const core::Starts starts = run_.lease().other_starts();
  std::string text = "no attempts left for " + occurrence_name();
  bool unreported = false;
  // A late reply may have cancelled a start since the decision.
  if (!starts.empty()) {
    const core::Start& last = latest_start(starts);
    unreported = last.state == core::Start::State::running;
    text += fmt::format(": attempt {}{} started {} and {}", starts.size(),
                        starts.size() > core::kMaxStarts ? " or later" : "", origin_text(last),
                        ending_text(last));
  }
  if (unreported) text += "; check whether its work was completed";
  text += "; to retry, use --attempts ";
  text += starts.size() < core::kMaxStarts ? std::to_string(starts.size() + 1) : "inf";
  // A host reports its own failure, unless it has died.
  log_.write(unreported ? LogLevel::error : LogLevel::warning, text);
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
