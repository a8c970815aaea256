#include "os/priority.h"

#include <linux/sched.h>
#include <sched.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <optional>

#include "os/child_process.h"

namespace redlock::os {
namespace {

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

constexpr Priority kRaised{.nice = -20, .slice_ns = 100'000};

/// The priority that this process had before raise_priority(); nullopt if that has done nothing.
std::optional<Priority> inherited_priority;
/// The result of prepare_realtime_priority().
bool is_realtime_safe = false;

int nice_of(pid_t process) {
  return ::getpriority(PRIO_PROCESS, static_cast<id_t>(process));
}

/// Returns nullopt if the nice value cannot be read, and so could not be restored.
std::optional<Priority> priority_of(pid_t process) {
  errno = 0;
  const int nice = nice_of(process);
  if (errno != 0) return std::nullopt;

  SchedulingAttributes attributes;
  ::syscall(SYS_sched_getattr, process, &attributes, sizeof attributes, 0);
  return Priority{.nice = nice, .slice_ns = attributes.runtime};
}

/// Uses one system call for each value, because either can be refused.
void set_priority(pid_t process, const Priority& priority) {
  static_cast<void>(::setpriority(PRIO_PROCESS, static_cast<id_t>(process), priority.nice));

  SchedulingAttributes attributes{
      .flags = SCHED_FLAG_KEEP_POLICY, .nice = nice_of(process), .runtime = priority.slice_ns};
  ::syscall(SYS_sched_setattr, process, &attributes, 0);
}

/// Uses the same kinds of argument as the real calls, because a filter can depend on them.
void try_priority_calls() {
  if (priority_of(::getpid())) set_priority(::getpid(), kRaised);
}

void set_realtime_policy() {
  const sched_param lowest{.sched_priority = 1};
  ::sched_setscheduler(0, SCHED_RR | SCHED_RESET_ON_FORK, &lowest);
}

}  // namespace

void raise_priority() {
  if (inherited_priority || !is_seccomp_safe(try_priority_calls)) return;

  inherited_priority = priority_of(::getpid());
  share_priority(::getpid());
}

void share_priority(pid_t process) {
  if (inherited_priority) set_priority(process, kRaised);
}

void restore_priority() {
  if (!inherited_priority) return;

  // Keep a higher nice value, which renice(1) may have set since.
  const pid_t self = ::getpid();
  set_priority(self, {.nice = std::max(inherited_priority->nice, nice_of(self)),
                      .slice_ns = inherited_priority->slice_ns});
  inherited_priority.reset();
}

void prepare_realtime_priority() {
  is_realtime_safe = is_seccomp_safe(set_realtime_policy);
}

void use_realtime_priority() {
  if (is_realtime_safe || !has_seccomp_filter()) set_realtime_policy();
}

}  // namespace redlock::os
