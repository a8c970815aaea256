#include "os/priority.h"

#include <linux/sched.h>
#include <sched.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <optional>

#include "os/child_process.h"

namespace redlock::os {
namespace {

constexpr int kLowestNice = -20;
constexpr std::uint64_t kShortestSliceNs = 100'000;

/// The first version of `sched_attr`, which glibc declares only since 2.41.
struct SchedulingAttributes {
  std::uint32_t size = sizeof(SchedulingAttributes);
  std::uint32_t policy = 0;
  std::uint64_t flags = 0;
  std::int32_t nice = 0;
  std::uint32_t priority = 0;
  std::uint64_t runtime = 0;
  std::uint64_t deadline = 0;
  std::uint64_t period = 0;
};

struct Priority {
  int nice = 0;
  std::uint64_t slice_ns = 0;  ///< 0 for the kernel's default
};

/// The priority of this process before raise_priority(0).
std::optional<Priority> inherited_priority;

int nice_of(pid_t process) {
  return ::getpriority(PRIO_PROCESS, static_cast<id_t>(process));
}

Priority own_priority() {
  SchedulingAttributes attributes;
  ::syscall(SYS_sched_getattr, 0, &attributes, sizeof attributes, 0);
  return {.nice = nice_of(0), .slice_ns = attributes.runtime};
}

/// Uses one system call for each value, because either can be refused.
void set_priority(pid_t process, const Priority& priority) {
  static_cast<void>(::setpriority(PRIO_PROCESS, static_cast<id_t>(process), priority.nice));

  SchedulingAttributes attributes{
      .flags = SCHED_FLAG_KEEP_POLICY, .nice = nice_of(process), .runtime = priority.slice_ns};
  ::syscall(SYS_sched_setattr, process, &attributes, 0);
}

void set_realtime_policy() {
  const sched_param lowest{.sched_priority = 1};
  ::sched_setscheduler(0, SCHED_RR | SCHED_RESET_ON_FORK, &lowest);
}

}  // namespace

void raise_priority(pid_t process) {
  static const bool is_allowed = is_seccomp_safe([] { set_priority(0, own_priority()); });
  if (!is_allowed) return;

  if (process == 0 && !inherited_priority) inherited_priority = own_priority();
  set_priority(process, {.nice = kLowestNice, .slice_ns = kShortestSliceNs});
}

void restore_priority() {
  if (!inherited_priority) return;

  // Keep a higher nice value, which renice(1) may have set since.
  set_priority(0, {.nice = std::max(inherited_priority->nice, nice_of(0)),
                   .slice_ns = inherited_priority->slice_ns});
  inherited_priority.reset();
}

void use_realtime_priority() {
  static const bool is_allowed = is_seccomp_safe(set_realtime_policy);
  if (is_allowed) set_realtime_policy();
}

}  // namespace redlock::os
