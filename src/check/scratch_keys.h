// The keys on which --check tests a server. They belong to no job.
#pragma once

#include <cstdint>
#include <string>

#include "base/strong.h"
#include "redis/reply.h"

namespace redlock::check {

/// `key` with a random suffix that puts it into the hash slot `slot`, unless it has a hash tag.
/// Adding a hash tag would be simpler, but it changes the form of the auxiliary keys, on which ACLs
/// and sharding proxies depend.
LockKey unique_key_in_slot(const LockKey& key, std::int64_t slot);
/// The same for the hash slot of `key`.
LockKey unique_key_beside(const LockKey& key);

/// The key of an arbitrary lock, which an ACL that lists certain locks does not allow.
LockKey other_lock_key(const std::string& prefix);

/// Returns a no-op script call that tests whether the server accepts both keys together.
redis::Command declare_key(const LockKey& key, const std::string& auxiliary_key);

}  // namespace redlock::check
