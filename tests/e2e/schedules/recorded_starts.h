// Fills the record and the archives of the lock "job" without starting runs.
#pragma once

#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "store/keys.h"
#include "store/lease_scripts.h"
#include "store/token.h"
#include "support/program/lock_run.h"
#include "support/servers/redis_server.h"

namespace redlock::test::archive {

inline const LockKey kLock(kJobKey);

/// Records a start with the script of a real run, which is much faster than starting one.
inline void record_start(RedisServer& server, const std::string& id, const core::Start& start,
                         const core::Origin& holder, const core::StartDetails& details = {}) {
  store::LeaseParameters run;
  run.key = kLock;
  run.slots = {kLock};
  run.run_id = start.run;
  run.token = [&](core::Attempt attempt) { return store::make_token(run.run_id, attempt, holder); };
  run.occurrence = id;
  run.details = details;
  store::Request request;
  request.kind = core::RequestKind::release;
  request.start_only = true;
  request.start = start;
  const Reply reply = server.command(store::script_command(run, request));
  if (reply.kind == Reply::Kind::error) FAIL(reply.text);
}

/// The first `count` numbers that share the archive of "0".
inline std::vector<std::string> colliding_ids(std::size_t count) {
  std::vector<std::string> ids;
  for (int i = 0; ids.size() < count; ++i) {
    const std::string id = std::to_string(i);
    if (store::archive_key(kLock, id) == store::archive_key(kLock, "0")) ids.push_back(id);
  }
  return ids;
}

}  // namespace redlock::test::archive
