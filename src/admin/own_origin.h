// Identifies the user of a command that changes a job.
#pragma once

#include "config/config.h"
#include "core/origin.h"

namespace redlock::admin {

/// This user and process at the present time, with the --note of `config`. The text is escaped and
/// truncated as when it is stored, so it can be compared with what a server returns.
core::Origin own_origin(const config::Config& config);

}  // namespace redlock::admin
