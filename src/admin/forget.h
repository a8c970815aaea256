// What both forms of --forget share.
#pragma once

#include <string>
#include <string_view>

#include "base/log.h"
#include "job/job.h"

namespace redlock::admin {

/// Returns the exit status: 0 if every server of `job` could be read. Otherwise logs why, starting
/// with `outcome`, and how to retry a failed occurrence if the other servers suffice for that.
int require_servers_to_forget(const job::Job& job, std::string_view outcome, Log& log);

/// The error for a lock that --break holds. `lock` names it, and `outcome` is as above.
std::string broken_lock_text(std::string_view lock, std::string_view outcome);

}  // namespace redlock::admin
