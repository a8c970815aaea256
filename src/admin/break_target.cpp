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
    return !server.status || (server.has_key() && matches(server.status->token));
  });
  return std::cmp_greater_equal(count, core::quorum_of(lock.servers.size()));
}

/// Whether `run` may have a lease on `lock`, or a --break may have the rest of it.
bool may_have_lease(const job::Lock& lock, const std::string& run) {
  return may_have_quorum(
      lock, [&run](const std::string& token) { return store::active_run(token) == run; });
}

/// Whether `run` may still be able to renew a lease on `lock`.
bool may_renew(const job::Lock& lock, const std::string& run) {
  return may_have_quorum(lock, [&run](const std::string& token) { return token.starts_with(run); });
}

/// Whether the --break of `by` repeats that of `first`. Another user, or the same script on another
/// host at the same time, has not decided that the job has ended. Later the host may differ,
/// because each container has its own name.
bool is_repetition(const store::Holder& by, const store::Holder& first) {
  return by.user == first.user &&
         (by.host == first.host || first.since <= by.since - whole_seconds(kStopTime));
}

}  // namespace

BreakTarget::BreakTarget(const job::Lock& lock, const store::Holder& by) : slot(lock.slot) {
  for (const job::Lock::Server& server : lock.servers) {
    if (!server.has_key()) continue;
    const std::string& token = server.status->token;
    const std::optional<std::string> run = store::active_run(token);
    if (!run) continue;
    // Includes a run that has no quorum, because it may still be acquiring the lock.
    runs.insert(*run);

    // Takes the latest time, because only that --break may have reached enough servers.
    const std::optional<store::Break> broken = store::parse_break(token);
    if (broken && is_repetition(by, broken->origin) && may_have_lease(lock, *run))
      broken_at = std::max(broken_at.value_or(kEpoch), broken->origin.since);
  }

  if (std::ranges::any_of(runs, [&lock](const std::string& run) { return may_renew(lock, run); }))
    broken_at.reset();
}

bool BreakTarget::covers(const std::string& token) const {
  const std::optional<std::string> run = store::active_run(token);
  return run && runs.contains(*run);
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
