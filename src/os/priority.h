// Asks the scheduler to run the runner and the guard ahead of the job. With an equal priority they
// queue behind each busy process of the job, which can take longer than a lease if the job's cgroup
// gets little CPU time. All functions fail silently, and are safe under a seccomp(2) filter.
#pragma once

#include <sys/types.h>

namespace redlock::os {

/// Gives the caller the nice value -20 and the shortest time slice. The former needs CAP_SYS_NICE,
/// and the latter Linux 6.12. The policy is kept: a real-time one would let RLIMIT_RTTIME kill a
/// long run. Children inherit both, so they must call restore_priority().
void raise_priority();

/// After raise_priority(), does the same for another process of this user.
void share_priority(pid_t process);

/// In a forked child, undoes the parent's raise_priority(), if any. SCHED_FLAG_RESET_ON_FORK would
/// also discard the nice value that the user has chosen.
void restore_priority();

/// Finds out whether a seccomp filter allows use_realtime_priority(). Under a filter this waits for
/// a child, which can take seconds beside a busy job, so it must not be called at a deadline.
void prepare_realtime_priority();

/// Switches the caller, but not its future children, to real-time priority. A fair CPU share cannot
/// stop a fork storm on a busy host, and with autogroups the nice value does not raise it. Never
/// blocks; under a seccomp filter, it does nothing before prepare_realtime_priority().
void use_realtime_priority();

}  // namespace redlock::os
