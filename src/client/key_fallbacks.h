// Decides which optional keys the requests of a lease use on one server, whose ACL or proxy may
// reject some of them. What an acquire or heal has learned applies to all later requests. No I/O.
#pragma once

#include "redis/reply.h"
#include "store/keys.h"
#include "store/lease_scripts.h"

namespace redlock::client {

class KeyFallbacks {
 public:
  /// Returns `request` without the keys that the server is known to reject.
  store::Request adapt(store::Request request) const;

  /// Replaces or removes the optional part of `request` that the server may have rejected with
  /// `reply`. Returns whether the request is to be sent again, which is never the case after any
  /// other reply. `is_last` says that nothing was sent after the request.
  bool simplify(store::Request& request, const redis::Reply& reply, bool is_last);

 private:
  /// The form of the history key to use: the first one that the server has not rejected.
  store::HistoryKey history_ = store::HistoryKey::standard;
  /// Becomes `skip` once the ACL has denied the pause key, so that later requests omit that key.
  store::PauseCheck pause_check_ = store::PauseCheck::read;
  /// Whether requests include the occurrence's archive key; false once the ACL has denied it.
  bool archives_ = true;
};

}  // namespace redlock::client
