// Probes optional system calls. A seccomp(2) filter, such as systemd's SystemCallFilter=, may kill
// the process instead of returning an error.
#pragma once

namespace redlock::os {

/// Whether `call` can run without seccomp killing this process. If a filter is active, tries it in
/// a child process; returns false if fork fails.
bool is_seccomp_safe(void (*call)());

}  // namespace redlock::os
