#include "incident/observations.h"

#include <variant>

namespace redlock::incident {

void Observations::on_input(const core::RunInput& input, WallTime now) {
  const auto* const reply = std::get_if<core::ServerReply>(&input);
  if (reply == nullptr) return;

  if (is_scheduled) clocks.on_reply(*reply, now);
  if (reply->outcome.diagnostics.evicted) evicted = reply->outcome.diagnostics.evicted;
  if (const auto& run = reply->outcome.previous_run; run && run->has_survivors)
    run_with_survivors = run;
}

void Observations::on_effect(const core::RunEffect& effect, WallTime now) {
  if (const auto* send = std::get_if<core::Send>(&effect)) {
    clocks.on_request(*send, now);
    if (send->request.reads_starts && !send->request.reads_only) began_in_time = true;
  }

  if (std::holds_alternative<core::Granted>(effect)) was_granted = true;
}

}  // namespace redlock::incident
