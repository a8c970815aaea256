#include "redis/commands.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/assert.h"
#include "redis/history.h"
#include "redis/scripts.h"

namespace redlock::redis {
namespace {

/// In seconds, for the script; empty if the script need not ask for INFO.
std::string least_uptime(const LockIdentity& identity, bool heals) {
  const std::int64_t ms = identity.min_uptime.ms();
  // The uptime that Redis reports may be up to 1 s too large.
  if (ms > 0 && !heals) return std::to_string((ms + 999) / 1000 + 1);
  return identity.several ? "0" : "";
}

/// An initializer list would copy each word once more, and scripts are long.
template <class... Words>
Command command_of(Words&&... words) {
  Command command;
  command.reserve(sizeof...(words));
  (command.emplace_back(std::forward<Words>(words)), ...);
  return command;
}

/// `script` with or without notes in the history.
std::string noting(bool noted, const std::string& script) {
  return (noted ? std::string(scripts::kNote) : std::string(scripts::kNoNote)) + script;
}

std::string renew_script(const LockIdentity& identity) {
  if (!identity.outer_fence) return scripts::kRenew;
  return std::string(scripts::kKeepLongerTtl) + std::string(scripts::kRenew);
}

std::string kept_ms(const core::Request& request) {
  if (request.keep.is_infinite()) return "all";
  return request.keep > Duration() ? std::to_string(request.keep.ms() + 1) : "";
}

}  // namespace

Commands::Commands(const LockIdentity& identity)
    : identity_(identity),
      waiters_key_(waiters_key(identity.key)),
      channel_(wake_channel(identity.key) + identity.run_id) {}

Command Commands::script(const Request& request) const {
  const std::string& key = identity_.key_of(request.attempt).get();
  const std::string fence = fence_key(identity_.key_of(request.attempt));
  const std::string token = identity_.token(request.attempt).get();
  const std::string ttl = std::to_string(std::max(identity_.ttl, request.keep).ms());
  const bool noted = request.history != HistoryKey::none;
  // Without notes a key that we have the right to takes the place of the history.
  const std::string history = noted ? history_key(identity_.key, request.history) : key;
  switch (request.kind) {
    case core::RequestKind::acquire:
    case core::RequestKind::heal: {
      if (identity_.outer_fence)
        return command_of("EVAL", renew_script(identity_), "1", key, token, ttl);
      // A heal raises the counter to the token that COMMAND has, or more, whatever the clock says.
      const bool heals = request.kind == core::RequestKind::heal;
      const std::string least_fence = heals ? std::to_string(request.fence.get())
                                            : std::to_string(identity_.wall_ms(request.attempt));
      const bool one = identity_.slots.size() == 1;
      std::string take =
          noting(noted, one ? std::string(scripts::kAcquire) : scripts::kAcquireSlot);
      Command command = command_of("EVAL", std::move(take), "3", key, history, fence);
      add_slots(command);
      Command rest = command_of(token, ttl, least_fence, least_uptime(identity_, heals));
      std::ranges::move(rest, std::back_inserter(command));
      if (!one) command.push_back("#" + std::to_string(slot_of(request) + 1));
      return command;
    }
    case core::RequestKind::renew:
      if (request.fence == FencingToken()) {
        return command_of("EVAL", renew_script(identity_), "1", key, token, ttl);
      }
      return command_of("EVAL", renew_script(identity_), "2", key, fence, token, ttl,
                        std::to_string(request.fence.get()));
    case core::RequestKind::release: {
      const std::string end = request.end ? note_of(*request.end) : "";
      if (request.history_only) {
        return command_of("EVAL", noting(noted, scripts::kRecordEnd), "2", history, history, token,
                          end);
      }
      if (!request.hand_over) {
        return command_of("EVAL", noting(noted, scripts::kRelease), "2", key, history, token,
                          kept_ms(request), end);
      }
      const std::string slot =
          identity_.slots.size() > 1 ? ":" + std::to_string(slot_of(request)) : "";
      return command_of("EVAL", noting(noted, scripts::kReleaseAndCall), "3", key, history,
                        waiters_key_, token, kept_ms(request), end, slot);
    }
    case core::RequestKind::queue: {
      const bool one = identity_.slots.size() == 1;
      const std::string look = one ? std::string(scripts::kQueue) : scripts::kQueueForSlots;
      // All waiters take their place from the counter of the first slot, so that places compare.
      const std::string& first = identity_.slots.front().get();
      Command command{"EVAL", look, "3", first, fence_key(identity_.slots.front()), waiters_key_};
      add_slots(command);
      command.insert(command.end(), {identity_.run_id, std::to_string(request.place)});
      return command;
    }
  }
  RR_ASSERT(false);
  return {};
}

/// The slot that the request is for, from 0.
std::uint32_t Commands::slot_of(const core::Request& request) const {
  return core::slot_of(request.attempt, static_cast<std::uint32_t>(identity_.slots.size()));
}

/// Appends the keys of all slots, if there are several, and corrects the number of keys.
void Commands::add_slots(Command& command) const {
  if (identity_.slots.size() == 1) return;
  for (const LockKey& slot : identity_.slots) command.push_back(slot.get());
  command[2] = std::to_string(command.size() - 3);
}

}  // namespace redlock::redis
