// Decides which keys the requests of a lease use on one server, which may reject some. No I/O.
//
// An acquire or heal omits a key only if a proxy cannot route it, and that applies to all later
// requests. A key that the ACL denies makes it fail: without that key, a run could ignore a pause
// or repeat an occurrence. A release omits any key that it must, in order to free the lock.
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
};

/// For a request that fails during a slot migration (see needs_fewer_keys()): removes an optional
/// key from it. Returns false if it has none.
bool drop_optional_key(store::Request& request);

}  // namespace redlock::client
