// A real seccomp(2) filter, like those of systemd's SystemCallFilter=.
#pragma once

#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/prctl.h>
#include <sys/syscall.h>

#include <cstddef>
#include <cstdint>

namespace redlock::test {

/// Denies one system call, and allows all others.
struct SeccompFilter {
  std::uint32_t system_call = 0;
  /// The default is also that of systemd.
  std::uint32_t action = SECCOMP_RET_KILL_PROCESS;

  /// Applies the filter to this process and its future children. Returns false on failure.
  bool install() const {
    sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, system_call, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, action),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    const sock_fprog program{.len = 4, .filter = code};
    return ::prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 &&
           ::prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program) == 0;
  }
};

}  // namespace redlock::test
