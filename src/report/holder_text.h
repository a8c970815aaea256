// Describes the holder of a lock.
#pragma once

#include <string>

#include "base/strong.h"
#include "base/time.h"
#include "core/lease.h"

namespace redlock::report {

/// The last known holder of `key` and the remaining time: "held by web-07 (pid 4242) for 12m, lease
/// ends in 21.3s". With several slots, describes the one that expires first.
std::string holder_text(const core::Lease& lease, const LockKey& key, TimePoint now);
/// The same for the reply of one server.
std::string holder_text(const core::NodeReport& report, const LockKey& key, TimePoint now);

}  // namespace redlock::report
