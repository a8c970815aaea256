// Implements --cgroup.
#pragma once

#include <memory>
#include <string>

#include "base/log.h"
#include "base/result.h"
#include "os/cgroup.h"

namespace redlock::guard {

/// Creates COMMAND's cgroup in the directory `where`; returns nullptr for `off`. `auto` uses the
/// current cgroup as the parent, and on failure logs the reason (-v) and returns nullptr.
Result<std::unique_ptr<os::Cgroup>> make_job_cgroup(const std::string& where, Log& log);

}  // namespace redlock::guard
