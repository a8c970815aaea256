// What --cgroup asks for.
#pragma once

#include <memory>
#include <string>

#include "base/log.h"
#include "base/result.h"
#include "os/cgroup.h"

namespace redlock::job {

/// The control group for COMMAND, made in the directory `where`, or why not. `off`: none. `auto`:
/// made in our own group, or none where that is not allowed (-v says why).
Result<std::unique_ptr<os::Cgroup>> make_job_cgroup(const std::string& where, Log& log);

}  // namespace redlock::job
