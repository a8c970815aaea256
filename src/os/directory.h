// Reading directories without allocating, unlike opendir().
#pragma once

#include <dirent.h>
#include <fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>

#include "base/unique_fd.h"

namespace redlock::os {

/// Calls `visit` with each entry of `directory` (relative to `base`, as in openat()). An unreadable
/// directory is treated as empty.
template <class Visit>
void for_each_entry_in(int base, const char* directory, const Visit& visit) {
  const UniqueFd opened(::openat(base, directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!opened) return;
  alignas(dirent64) std::array<char, 2048> entries;
  for (;;) {
    const long got = ::syscall(SYS_getdents64, opened.get(), entries.data(), entries.size());
    if (got <= 0) return;
    for (long at = 0; at < got;) {
      const auto* entry = reinterpret_cast<const dirent64*>(entries.data() + at);
      visit(*entry);
      at += entry->d_reclen;
    }
  }
}

}  // namespace redlock::os
