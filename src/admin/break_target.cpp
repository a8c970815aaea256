// Decides which runs --break has to wait for, and whether they have stopped.
#include <algorithm>
#include <utility>

#include "admin/break.h"
#include "core/deadlines.h"

namespace redlock::admin {
namespace {

/// Whether the servers that were read leave room for a quorum whose keys satisfy `matches`.
template <class Predicate>
bool may_have_quorum(const job::Lock& lock, const Predicate& matches) {
  const auto count = std::ranges::count_if(lock.servers, [&](const job::Lock::Server& server) {
    return !server.status || (server.has_key() && matches(server.status->value));
  });
  return std::cmp_greater_equal(count, core::quorum_of(lock.servers.size()));
}

/// Whether `run` may have a lease on `lock`, or a --break may have the rest of it.
bool may_have_lease(const job::Lock& lock, const std::string& run) {
  return may_have_quorum(
      lock, [&run](const core::LockValue& value) { return value.may_be_running(run); });
}

/// Whether `run` may still be able to renew a lease on `lock`.
bool may_renew(const job::Lock& lock, const std::string& run) {
  return may_have_quorum(lock, [&run](const core::LockValue& value) {
    return value.run == run && value.kind != core::LockValue::Kind::broken;
  });
}

/// Whether the --break of `by` repeats that of `first`. Another user, or the same script on another
/// host at the same time, has not decided that the job has ended. Later the host may differ,
/// because each container has its own name. That compares two clocks: if ours is ahead, the lock is
/// freed that much earlier.
bool is_repetition(const core::Origin& by, const core::Origin& first) {
  return by.user == first.user &&
         (by.host == first.host || first.since <= by.since - whole_seconds(kStopTime));
}

}  // namespace

BreakTarget::BreakTarget(const job::Lock& lock, const core::Origin& by) : slot(lock.slot) {
  for (const job::Lock::Server& server : lock.servers) {
    if (!server.has_key()) continue;
    const core::LockValue& value = server.status->value;
    if (!value.may_be_running()) continue;
    // Includes a run that has no quorum, because it may still be acquiring the lock.
    runs.insert(value.run);

    // Takes the latest time, because only that --break may have reached enough servers.
    const bool is_broken = value.kind == core::LockValue::Kind::broken;
    if (is_broken && is_repetition(by, value.origin) && may_have_lease(lock, value.run))
      broken_at = std::max(broken_at.value_or(kEpoch), value.origin.since);
  }

  if (std::ranges::any_of(runs, [&lock](const std::string& run) { return may_renew(lock, run); }))
    broken_at.reset();
}

bool BreakTarget::covers(const core::LockValue& value) const {
  return value.may_be_running() && runs.contains(value.run);
}

bool BreakTarget::has_stopped(const job::Job& job) const {
  return std::ranges::all_of(runs, [&](const std::string& id) {
    const job::Run* const run = job.history.find(id);
    const bool has_ended = run != nullptr && run->took && run->state != store::RunState::survivors;
    return has_ended || !may_have_lease(lock_of_slot(job, slot), id);
  });
}

const job::Lock& lock_of_slot(const job::Job& job, std::uint32_t slot) {
  return *std::ranges::find(job.locks, slot, &job::Lock::slot);
}

}  // namespace redlock::admin
