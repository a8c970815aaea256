#include "client/key_fallbacks.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "core/requests.h"
#include "redis/errors.h"

namespace redlock::client {

store::Request KeyFallbacks::adapt(store::Request request) const {
  request.history = std::max(request.history, history_);
  request.pause = std::max(request.pause, pause_check_);
  request.archives = request.archives && archives_;
  return request;
}

bool KeyFallbacks::simplify(store::Request& request, const redis::Reply& reply, bool is_last) {
  using store::HistoryKey;
  const bool cross_slot = redis::is_cross_slot(reply.text);
  const bool helps =
      cross_slot || redis::is_script_rejected(reply.text) || redis::is_key_denied(reply.text);
  if (!helps) return false;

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
      if (request.reads_starts && request.archives && redis::is_key_denied(reply.text)) {
        // First retry without the archive key, which an ACL that lists single keys may well lack.
        archives_ = false;
      } else if (request.history != HistoryKey::none) {
        history_ = fallback;
      } else if (request.reads_pause() && redis::is_key_denied(reply.text)) {
        // Skip the pause key, and try the history again. The error does not name the denied key, so
        // the pause is dropped last: it must never be skipped only because the history is denied.
        pause_check_ = store::PauseCheck::skip;
        history_ = HistoryKey::standard;
      } else {
        // Every optional key was dropped in vain, so restore the pause and archive, and give up.
        pause_check_ = store::PauseCheck::read;
        archives_ = true;
        return false;
      }

      request.history = history_;
      // Resend only if no request followed: after a release, the acquire would leave the key set.
      return is_last;
    case core::RequestKind::renew:
    case core::RequestKind::queue:
      return false;
  }
  RR_UNREACHABLE();
}

}  // namespace redlock::client
