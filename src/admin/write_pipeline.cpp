#include "admin/write_pipeline.h"

#include <string>
#include <utility>

#include "os/clock.h"
#include "redis/errors.h"
#include "redis/reply.h"
#include "store/schedule_marks.h"

namespace redlock::admin {
namespace {

redis::Failure update_failure(const redis::Reply& reply) {
  redis::Failure failure = redis::classify_unexpected(reply);
  if (redis::is_key_denied(reply.text))
    failure.reason += "; see PERMISSIONS in redlock-run-servers(7)";
  return failure;
}

}  // namespace

void WritePipeline::update(redis::Command script, OnCode on_code, Access access) {
  send(std::move(script), [this, access, on_code = std::move(on_code)](const redis::Reply& reply) {
    if (failure || (access == Access::optional && redis::is_key_denied(reply.text))) return;
    if (reply.elements.size() != 1 || reply.elements[0].kind != redis::Reply::Kind::integer) {
      failure = update_failure(reply);
      return;
    }
    needs_wait_ = config_.servers.wait_replicas > 0;
    if (on_code) on_code(store::scripts::Code{reply.elements[0].integer});
  });
}

void WritePipeline::update_one(redis::Command script, std::optional<redis::Failure>& error,
                               OnReply on_reply) {
  send(std::move(script),
       [this, &error, on_reply = std::move(on_reply)](const redis::Reply& reply) {
         if (reply.elements.empty() || reply.elements[0].kind != redis::Reply::Kind::integer) {
           error = update_failure(reply);
           return;
         }
         needs_wait_ = config_.servers.wait_replicas > 0;
         on_reply(reply);
       });
}

void WritePipeline::store_pause_end(const LockKey& key, Duration remaining) {
  const std::int64_t now_ms = os::wall_ms();
  store::PauseEnd pause{.time = now_ms / 1000};
  if (!remaining.is_infinite()) pause.end = (now_ms + remaining.ms()) / 1000;
  send(store::pause_end_command(key, pause), [](const redis::Reply&) {});
}

/// WAIT has no key and is never redirected, so it follows a batch that has found the right node.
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
