#include "guard/job_cgroup.h"

#include <optional>
#include <utility>

#include "os/own_cgroup.h"

namespace redlock::guard {
namespace {

using NewCgroup = Result<std::unique_ptr<os::Cgroup>>;

NewCgroup create_in_current_cgroup() {
  const std::optional<os::CgroupLocation> place =
      os::find_own_cgroup(os::CgroupProcFiles::of_self());
  if (!place) return Error{"this process is not in a mounted cgroup v2 hierarchy"};
  if (!os::is_delegated(*place)) {
    return Error{"cgroup '" + place->directory() + "' is not delegated to this process"};
  }
  return os::Cgroup::create_in(place->directory());
}

}  // namespace

NewCgroup make_job_cgroup(const std::string& where, Log& log) {
  if (where == "off") return std::unique_ptr<os::Cgroup>();
  const bool automatic = where == "auto";
  NewCgroup group = automatic ? create_in_current_cgroup() : os::Cgroup::create_in(where);
  if (group.ok()) {
    log.info("running COMMAND in cgroup '" + group.value()->path() + "'");
  } else if (automatic) {
    log.info("running COMMAND without a separate cgroup: " + group.error().message);
    return std::unique_ptr<os::Cgroup>();
  } else {
    return Error{"--cgroup: " + group.error().message};
  }
  return group;
}

}  // namespace redlock::guard
