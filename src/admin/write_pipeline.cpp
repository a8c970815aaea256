#include "admin/write_pipeline.h"

#include <string>
#include <utility>

#include "redis/errors.h"
#include "redis/reply.h"

namespace redlock::admin {

void WritePipeline::update(redis::Command script, std::optional<redis::Failure>& error,
                           OnReply on_reply, Access access) {
  send(std::move(script), [=, this, &error](const redis::Reply& reply) {
    const bool is_denied = redis::is_key_denied(reply.text);
    if (error || (is_denied && access == Access::optional)) return;
    if (!store::code_of(reply)) {
      error = redis::classify_unexpected(reply);
      if (is_denied) error->reason += "; see PERMISSIONS in redlock-run-servers(7)";
      return;
    }

    needs_wait_ = config_.servers.wait_replicas > 0;
    on_reply(reply);
  });
}

void WritePipeline::update(redis::Command script, OnCode on_code, Access access) {
  const auto on_reply = [on_code = std::move(on_code)](const redis::Reply& reply) {
    if (on_code) on_code(store::code_of(reply).value());
  };
  update(std::move(script), failure, on_reply, access);
}

/// Sends WAIT in the batch after a script has succeeded. WAIT has no key and is never redirected,
/// so the script must have found the right node first.
void WritePipeline::finish_batch() {
  if (!std::exchange(needs_wait_, false)) return;

  const std::int64_t replicas = config_.servers.wait_replicas;
  const Duration timeout = config_.lock.timing.connect_limit() / 2;
  send({"WAIT", std::to_string(replicas), std::to_string(timeout.ms() + 1)},
       [this, replicas](const redis::Reply& reply) {
         if (!failure && reply.integer < replicas)
           failure = redis::check_wait_reply(reply, replicas);
       });
}

}  // namespace redlock::admin
