#include "store/lease_scripts.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/assert.h"
#include "store/formats.h"
#include "store/scripts.h"

namespace redlock::store {
namespace {

using core::RequestKind;
using redis::Command;

using Words = std::vector<std::string>;

/// The keys and arguments of one request. Each function returns the value for the upper-case name
/// in store/lua, where its format is described. For optional keys, see store/scripts.h.
struct ScriptValues {
  const LeaseParameters& lease;
  const Request& request;

  bool heals() const { return request.kind == RequestKind::heal; }
  bool has_only_pause_key() const {
    return request.pause == PauseCheck::alone && !lease.outer_fence;
  }
  bool has_history() const { return request.history != HistoryKey::none && !has_only_pause_key(); }
  /// Only a renewal raises the counter; the acquire or heal of a nested run does not.
  bool raises_counter() const {
    return request.kind == RequestKind::renew && request.fence != FencingToken();
  }

  /// `key`, unless a slot migration leaves an acquire only the pause key.
  std::string reachable(const std::string& key) const {
    return has_only_pause_key() ? store::pause_key(lease.key) : key;
  }
  std::string lock_key() const { return reachable(lease.key_of(request.attempt).get()); }
  std::string history_key() const {
    return has_history() ? store::history_key(lease.key, request.history) : lock_key();
  }
  std::string fence_key() const {
    return reachable(store::fence_key(lease.key_of(request.attempt)));
  }
  std::string pause_key() const {
    return request.reads_pause() ? store::pause_key(lease.key) : lock_key();
  }
  std::string queue_key() const { return waiters_key(lease.key); }
  std::string record_key() const { return occurrence_key(lease.key); }
  /// Appends ARCHIVE_KEY, if the request uses it.
  Words with_archive_key(Words keys) const {
    if (request.archives) keys.push_back(archive_key(lease.key, lease.occurrence));
    return keys;
  }
  Words with_slot_keys(Words keys) const {
    for (const LockKey& slot : lease.slots) keys.push_back(reachable(slot.get()));
    return keys;
  }

  std::string token() const { return lease.token(request.attempt).get(); }
  std::string ttl_ms() const { return std::to_string(std::max(lease.ttl, request.keep).ms()); }
  std::string min_fence() const {
    // A heal raises the counter to at least COMMAND's fencing token, regardless of the clock.
    if (heals()) return std::to_string(request.fence.get());
    return std::to_string(to_unix_ms(lease.began_at(request.attempt)));
  }
  std::string min_uptime() const {
    const std::int64_t seconds = required_uptime(lease.min_uptime);
    if (seconds > 0 && !heals()) return std::to_string(seconds);
    return lease.multiple_servers ? "0" : "";
  }
  std::string pause_check() const {
    if (!request.checks_pause) return "granted";
    return request.reads_pause() ? "read" : "migrating";
  }
  std::string uses_history() const { return has_history() ? "1" : "0"; }
  std::string fence() const { return raises_counter() ? std::to_string(request.fence.get()) : "0"; }
  std::string joined() const { return lease.outer_fence ? "1" : "0"; }
  std::string keep_ms() const {
    if (request.keep.is_infinite()) return "all";
    return request.keep > Duration() ? std::to_string(request.keep.ms() + 1) : "";
  }
  std::string result() const {
    if (!has_history()) return "";
    return request.end ? format_run_end(*request.end) : "discard";
  }
  /// SLOT for acquire_slot.lua.
  std::string slot_suffix() const {
    return "#" + std::to_string(lease.slot_of(request.attempt) + 1);
  }
  std::string lists_holders() const { return lease.multiple_servers ? "1" : "0"; }
  /// SLOT for lib/notify.lua.
  std::string notified_slot() const {
    return lease.has_slots() ? ":" + std::to_string(lease.slot_of(request.attempt)) : "";
  }

  std::string occurrence() const { return encode_occurrence(lease.occurrence); }
  std::string start() const {
    if (!request.start) return "";

    core::Start stored = *request.start;
    if (stored.token.empty()) {
      core::StartDetails details = lease.details;
      if (request.end) {
        details.took_ms = request.end->took.ms();
        const core::Verdict& verdict = request.end->verdict;
        if (verdict.ending == core::Ending::command_exited)
          details.forwarded_signal = verdict.forwarded_signal;
      }
      stored.token = with_details(lease.token(stored.attempt).get(), details);
    }
    return format_start(stored);
  }
  std::string limit() const {
    return request.reads_only ? "-1" : std::to_string(request.max_starts);
  }
  std::string schedule() const { return format_schedule(lease.details); }
  std::string owner() const {
    return lease.may_have_twin ? std::to_string(stable_hash(lease.key.get())) : "";
  }
  std::string occurrence_channel() const {
    return request.notifies_all ? store::occurrence_channel(lease) : "";
  }
};

// --- one function for each script, with the keys and arguments in the order of its source --------

Command call_acquire(const ScriptValues& v) {
  // Four values share one argument, because this request is limited to ten; see lua/acquire.lua.
  const std::string options =
      fmt::format("{}:{}:{}:{}", v.min_fence(), v.min_uptime(), v.pause_check(), v.uses_history());
  return scripts::call(scripts::kAcquire,
                       {v.lock_key(), v.history_key(), v.fence_key(), v.pause_key()},
                       {v.token(), v.ttl_ms(), options});
}

Command call_acquire_slot(const ScriptValues& v) {
  return scripts::call(
      scripts::kAcquireSlot,
      v.with_slot_keys({v.lock_key(), v.history_key(), v.fence_key(), v.pause_key()}),
      {v.token(), v.ttl_ms(), v.min_fence(), v.min_uptime(), v.pause_check(), v.uses_history(),
       v.slot_suffix(), v.lists_holders()});
}

Command call_acquire_once(const ScriptValues& v) {
  return scripts::call(
      scripts::kAcquireOnce,
      v.with_archive_key(
          {v.lock_key(), v.history_key(), v.fence_key(), v.pause_key(), v.record_key()}),
      {v.token(), v.ttl_ms(), v.min_fence(), v.min_uptime(), v.pause_check(), v.uses_history(),
       v.occurrence(), v.start(), v.limit(), v.schedule(), v.owner()});
}

Command call_renew(const ScriptValues& v) {
  Words keys{v.lock_key()};
  if (v.raises_counter()) keys.push_back(v.fence_key());
  return scripts::call(scripts::kRenew, keys, {v.token(), v.ttl_ms(), v.fence(), v.joined()});
}

Command call_renew_once(const ScriptValues& v) {
  const std::string counter = v.raises_counter() ? v.fence_key() : v.lock_key();
  return scripts::call(scripts::kRenewOnce,
                       v.with_archive_key({v.lock_key(), counter, v.record_key()}),
                       {v.token(), v.ttl_ms(), v.fence(), v.occurrence(), v.start()});
}

Command call_release(const ScriptValues& v) {
  return scripts::call(scripts::kRelease, {v.lock_key(), v.history_key()},
                       {v.token(), v.keep_ms(), v.result()});
}

Command call_release_and_notify(const ScriptValues& v) {
  return scripts::call(scripts::kReleaseAndNotify, {v.lock_key(), v.history_key(), v.queue_key()},
                       {v.token(), v.keep_ms(), v.result(), v.notified_slot()});
}

Command call_release_once(const ScriptValues& v) {
  return scripts::call(scripts::kReleaseOnce,
                       v.with_archive_key({v.lock_key(), v.history_key(), v.record_key()}),
                       {v.token(), v.keep_ms(), v.result(), v.occurrence(), v.start()});
}

Command call_release_once_and_notify(const ScriptValues& v) {
  return scripts::call(
      scripts::kReleaseOnceAndNotify,
      v.with_archive_key({v.lock_key(), v.history_key(), v.queue_key(), v.record_key()}),
      {v.token(), v.keep_ms(), v.result(), v.notified_slot(), v.occurrence(), v.start(),
       v.occurrence_channel()});
}

Command call_record_start(const ScriptValues& v) {
  return scripts::call(scripts::kRecordStart, v.with_archive_key({v.record_key()}),
                       {v.occurrence(), v.start()});
}

Command call_record_end(const ScriptValues& v) {
  return scripts::call(scripts::kRecordEnd, {v.history_key()}, {v.token(), v.result()});
}

// All waiters derive their score from the first slot's counter, so that scores are comparable.

Command call_queue(const ScriptValues& v) {
  const LockKey& first = v.lease.slots.front();
  const std::string reported = v.request.reads_pause() ? v.pause_key() : first.get();
  return scripts::call(scripts::kQueue, {reported, fence_key(first), v.queue_key()},
                       {v.lease.run_id, std::to_string(v.request.ticket)});
}

Command call_queue_for_slots(const ScriptValues& v) {
  const LockKey& first = v.lease.slots.front();
  return scripts::call(scripts::kQueueForSlots,
                       v.with_slot_keys({first.get(), fence_key(first), v.queue_key()}),
                       {v.lease.run_id, std::to_string(v.request.ticket)});
}

}  // namespace

std::int64_t required_uptime(Duration min_uptime) {
  // Rounds up and adds 1 s, because the uptime that Redis reports may be up to 1 s too large.
  const std::int64_t ms = min_uptime.ms();
  return ms > 0 ? (ms + 999) / 1000 + 1 : 0;
}

Command script_command(const LeaseParameters& lease, const Request& request) {
  const ScriptValues values{lease, request};
  switch (request.kind) {
    case RequestKind::acquire:
    case RequestKind::heal:
      if (!lease.outer_fence) {
        if (request.reads_starts) return call_acquire_once(values);
        return lease.has_slots() ? call_acquire_slot(values) : call_acquire(values);
      }
      [[fallthrough]];  // a nested run renews the outer lease instead
    case RequestKind::renew:
      return request.start ? call_renew_once(values) : call_renew(values);
    case RequestKind::release:
      if (request.start_only) return call_record_start(values);
      if (request.history_only) return call_record_end(values);
      if (!request.hand_over)
        return request.start ? call_release_once(values) : call_release(values);
      if (request.start || request.notifies_all) return call_release_once_and_notify(values);
      return call_release_and_notify(values);
    case RequestKind::queue:
      if (lease.has_slots() && !request.reads_pause()) return call_queue_for_slots(values);
      return call_queue(values);
  }
  RR_UNREACHABLE();
}

std::string waiter_channel(const LeaseParameters& lease) {
  return notification_channel(lease.key) + lease.run_id;
}

std::string occurrence_channel(const LeaseParameters& lease) {
  if (lease.occurrence.empty()) return {};
  return notification_channel(lease.key) + "once:" + encode_occurrence(lease.occurrence);
}

}  // namespace redlock::store
