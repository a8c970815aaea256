#include "client/key_fallbacks.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "core/requests.h"
#include "redis/errors.h"

namespace redlock::client {

store::Request KeyFallbacks::adapt(store::Request request) const {
  request.history = std::max(request.history, history_);
  return request;
}

bool KeyFallbacks::simplify(store::Request& request, const redis::Reply& reply, bool is_last) {
  using store::HistoryKey;
  const bool cross_slot = redis::is_cross_slot(reply.text);
  const bool is_unroutable = cross_slot || redis::is_script_rejected(reply.text);
  if (!is_unroutable && !redis::is_key_denied(reply.text)) return false;

  const HistoryKey fallback =
      cross_slot && request.history == HistoryKey::standard ? HistoryKey::tagged : HistoryKey::none;
  switch (request.kind) {
    case core::RequestKind::release:
      // First retry without the handover: the acquire has tested the history key, not the queue.
      if (fallback == HistoryKey::none && std::exchange(request.hand_over, false)) return true;
      if (std::exchange(request.history, fallback) != HistoryKey::none) return true;
      return request.start && std::exchange(request.archives, false);
    case core::RequestKind::acquire:
    case core::RequestKind::heal:
      if (!is_unroutable || request.history == HistoryKey::none) return false;
      request.history = history_ = fallback;
      // Resend only if no request followed: after a release, the acquire would leave the key set.
      return is_last;
    case core::RequestKind::renew:
    case core::RequestKind::queue:
      return false;
  }
  RR_UNREACHABLE();
}

bool drop_optional_key(store::Request& request) {
  if (request.kind == core::RequestKind::renew) {
    if (request.start || request.fence == FencingToken()) return false;
    request.fence = FencingToken();
    return true;
  }

  if (std::exchange(request.hand_over, false)) return true;
  if (request.kind == core::RequestKind::release && request.start) {
    if (request.start_only) return std::exchange(request.archives, false);
    request.start_only = true;
    return true;
  }

  if (request.kind == core::RequestKind::acquire && request.history == store::HistoryKey::none &&
      request.reads_pause()) {
    request.pause = store::PauseCheck::migrating;
    request.archives = false;
    return true;
  }
  if (request.pause == store::PauseCheck::migrating) {
    // As a last resort read only the pause key, because a pause must prevent even --on-error run.
    request.pause = store::PauseCheck::alone;
    request.reads_starts = false;
    return true;
  }

  if (request.history == store::HistoryKey::none || request.history_only) return false;
  if (request.kind == core::RequestKind::release) {
    request.history_only = true;
  } else {
    request.history = store::HistoryKey::none;
  }
  return true;
}

}  // namespace redlock::client
