// Who has the lock that we did not get.
#pragma once

#include <string>

#include "base/strong.h"
#include "base/time.h"
#include "core/lease.h"

namespace redlock::report {

/// What its servers last said of the holder of `key`, and how long the lock stays taken: "held by
/// web-07 (pid 4242) for 12m, lease ends in 21.3s". Of several slots the one that is free first.
std::string holder_text(const core::Lease& lease, const LockKey& key, TimePoint now);
/// The same of what one server has said.
std::string holder_text(const core::NodeReport& report, const LockKey& key, TimePoint now);

}  // namespace redlock::report
