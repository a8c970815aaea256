#include "redis/commands.h"

#include <algorithm>

#include "base/assert.h"
#include "redis/history.h"
#include "redis/occurrence_record.h"
#include "redis/scripts.h"

namespace redlock::redis {
namespace {

/// pause_check in lua/lib/acquire.lua.
const char* pause_argument(const Request& request) {
  if (!request.checks_pause) return "granted";
  if (request.reads_pause()) return "read";
  return request.pause >= PauseCheck::migrating ? "migrating" : "skip";
}

/// min_uptime in lua/lib/acquire.lua.
std::string min_uptime_argument(const LockIdentity& identity, bool heals) {
  const std::int64_t ms = identity.min_uptime.ms();
  // The uptime that Redis reports may be up to 1 s too large.
  if (ms > 0 && !heals) return std::to_string((ms + 999) / 1000 + 1);
  return identity.multiple_servers ? "0" : "";
}

/// KEEP_MS in lua/lib/release.lua.
std::string keep_argument(const core::Request& request) {
  if (request.keep.is_infinite()) return "all";
  return request.keep > Duration() ? std::to_string(request.keep.ms() + 1) : "";
}

}  // namespace

Commands::Commands(const LockIdentity& identity)
    : identity_(identity), channel_(notification_channel(identity.key) + identity.run_id) {}

Command Commands::script(const Request& request) const {
  switch (request.kind) {
    case core::RequestKind::acquire:
    case core::RequestKind::heal:
      return identity_.outer_fence ? renew(request, FencingToken()) : acquire(request);
    case core::RequestKind::renew:
      return renew(request, request.fence);
    case core::RequestKind::release:
      return release(request);
    case core::RequestKind::queue:
      return queue(request);
  }
  RR_UNREACHABLE();
}

Command Commands::acquire(const Request& request) const {
  const LockKey& key = identity_.key_of(request.attempt);
  // A heal raises the counter to at least COMMAND's fencing token, regardless of the clock.
  const bool heals = request.kind == core::RequestKind::heal;
  const std::string min_fence = heals ? std::to_string(request.fence.get())
                                      : std::to_string(identity_.wall_ms(request.attempt));
  std::vector keys{key.get(), history_argument(request), fence_key(key),
                   request.reads_pause() ? pause_key(identity_.key) : key.get()};
  std::vector arguments{
      identity_.token(request.attempt).get(), ttl_argument(request),
      min_fence + ":" + min_uptime_argument(identity_, heals) + ":" + pause_argument(request)};
  const bool alone = request.pause == PauseCheck::alone;
  if (alone) keys.assign(keys.size(), pause_key(identity_.key));
  if (request.reads_starts) {
    Command command = with_occurrence(scripts::kAcquireOnce, keys, arguments, request,
                                      std::to_string(request.max_starts));
    if (!identity_.details.schedule.empty()) command.emplace_back("time");
    return command;
  }
  if (!has_slots()) return eval_command(scripts::kAcquire, keys, arguments);
  for (const LockKey& slot : identity_.slots) keys.push_back(alone ? keys.front() : slot.get());
  arguments.push_back("#" + std::to_string(slot_of(request) + 1));
  return eval_command(scripts::kAcquireSlot, keys, arguments);
}

Command Commands::renew(const Request& request, FencingToken fence) const {
  const LockKey& key = identity_.key_of(request.attempt);
  std::vector keys{key.get()};
  if (fence != FencingToken()) keys.push_back(fence_key(key));
  std::vector arguments{identity_.token(request.attempt).get(), ttl_argument(request),
                        std::to_string(fence.get())};
  if (request.start) return with_occurrence(scripts::kRenewOnce, keys, arguments, request);
  if (identity_.outer_fence) arguments.emplace_back("joined");
  return eval_command(scripts::kRenew, keys, arguments);
}

Command Commands::release(const Request& request) const {
  if (request.start_only) return with_occurrence(scripts::kRecordStart, {}, {}, request);
  const std::string& key = identity_.key_of(request.attempt).get();
  const std::string history = history_argument(request);
  const std::string token = identity_.token(request.attempt).get();
  const std::string result = request.end ? format_run_end(*request.end) : "";
  if (request.history_only) {
    std::vector arguments{token};
    if (request.history != HistoryKey::none) arguments.push_back(result);
    return eval_command(scripts::kRecordEnd, {history, history}, arguments);
  }
  std::vector keys{key, history};
  std::vector arguments{token, keep_argument(request), result};
  if (!request.hand_over) {
    if (request.start) return with_occurrence(scripts::kReleaseOnce, keys, arguments, request);
    return eval_command(scripts::kRelease, keys, arguments);
  }
  keys.push_back(waiters_key(identity_.key));
  arguments.push_back(has_slots() ? ":" + std::to_string(slot_of(request)) : "");
  if (!request.start && !request.notifies_all)
    return eval_command(scripts::kReleaseAndNotify, keys, arguments);
  return with_occurrence(scripts::kReleaseOnceAndNotify, keys, arguments, request,
                         request.notifies_all ? occurrence_channel() : "");
}

Command Commands::queue(const Request& request) const {
  // All waiters derive their score from the first slot's counter, so that scores are comparable.
  const LockKey& first = identity_.slots.front();
  std::vector keys{first.get(), fence_key(first), waiters_key(identity_.key)};
  const std::vector arguments{identity_.run_id, std::to_string(request.ticket)};
  if (request.reads_pause()) keys.front() = pause_key(identity_.key);
  if (!has_slots() || request.reads_pause()) return eval_command(scripts::kQueue, keys, arguments);
  for (const LockKey& slot : identity_.slots) keys.push_back(slot.get());
  return eval_command(scripts::kQueueForSlots, keys, arguments);
}

/// Appends the keys and the arguments of lua/lib/occurrence.lua, and then `last`.
Command Commands::with_occurrence(const char* script, std::vector<std::string> keys,
                                  std::vector<std::string> arguments, const Request& request,
                                  const std::string& last) const {
  std::optional<core::Start> start = request.start;
  if (start && start->token.empty()) {
    StartDetails details = identity_.details;
    if (request.end) {
      details.took_ms = request.end->took.ms();
      details.forwarded_signal = request.end->verdict.forwarded_signal;
    }
    start->token = with_details(identity_.token(start->attempt).get(), details);
  }
  keys.resize(5, occurrence_key(identity_.key));
  keys.push_back(request.archives ? archive_key(identity_.key, identity_.occurrence) : keys.back());
  arguments.resize(4);
  arguments.insert(arguments.end(), {encode_occurrence(identity_.occurrence),
                                     start ? format_start(*start) : "", last});
  return eval_command(script, keys, arguments);
}

std::string Commands::occurrence_channel() const {
  if (identity_.occurrence.empty()) return {};
  return notification_channel(identity_.key) + "once:" + encode_occurrence(identity_.occurrence);
}

/// Without a history, the lock key is the placeholder, because the user is permitted to access it.
std::string Commands::history_argument(const Request& request) const {
  if (request.history == HistoryKey::none) return identity_.key_of(request.attempt).get();
  return history_key(identity_.key, request.history);
}

std::string Commands::ttl_argument(const Request& request) const {
  return std::to_string(std::max(identity_.ttl, request.keep).ms());
}

/// Counted from 0.
std::uint32_t Commands::slot_of(const Request& request) const {
  return core::slot_of(request.attempt, static_cast<std::uint32_t>(identity_.slots.size()));
}

}  // namespace redlock::redis
