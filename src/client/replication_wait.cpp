#include "client/replication_wait.h"

#include <algorithm>
#include <string>
#include <utility>

namespace redlock::client {
namespace {

constexpr Duration kFirstWait = Duration::milliseconds(50);

}  // namespace

bool needs_replication(const core::Request& request, core::ReplyCode code) {
  if (request.kind != core::RequestKind::release) return code == core::ReplyCode::granted;
  const bool executed = code == core::ReplyCode::granted || code == core::ReplyCode::gone ||
                        code == core::ReplyCode::foreign;
  return executed && request.end && request.start && request.end->verdict.is_success();
}

ReplicationWait::ReplicationWait(const store::LeaseParameters& lease)
    : lease_(&lease),
      timeout_(std::min(kFirstWait, lease.replica_timeout)),
      budget_(lease.replica_timeout) {}

redis::Command ReplicationWait::next_command() {
  const Duration timeout = std::exchange(timeout_, timeout_ * 2);
  budget_ = budget_ - timeout;
  return {"WAIT", std::to_string(lease_->wait_replicas), std::to_string(timeout.ms())};
}

bool ReplicationWait::continues_after(const redis::Reply& reply) {
  last_reply_ = reply;
  return reply.kind == redis::Reply::Kind::integer && !has_enough_replicas() &&
         budget_ >= timeout_ / 2;
}

store::ParsedReply ReplicationWait::finish(const store::ParsedReply& written) const {
  store::ParsedReply parsed =
      store::confirm_replication(written, lease_->wait_replicas, last_reply_);
  parsed.outcome.transient = !has_enough_replicas() && !lease_->explicit_replica_timeout;
  return parsed;
}

store::ParsedReply ReplicationWait::abandon(const store::ParsedReply& written) const {
  return store::confirm_replication(written, lease_->wait_replicas, last_reply_);
}

}  // namespace redlock::client
