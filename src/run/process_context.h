// What the steps of a run share besides its configuration.
#pragma once

#include <memory>
#include <span>

#include "os/cgroup.h"
#include "os/signals.h"
#include "redis/tls.h"

namespace redlock::run {

/// What the process has inherited, and TLS and the cgroup.
struct ProcessContext {
  os::InheritedSignals signals;
  /// The basis of COMMAND's environment; null-terminated.
  char* const* environment = nullptr;
  /// The memory of argv, which ps displays.
  std::span<char> arguments;
  /// nullptr if no server uses TLS.
  std::unique_ptr<redis::Tls> tls = {};
  /// nullptr if COMMAND has no cgroup of its own.
  std::unique_ptr<os::Cgroup> cgroup = {};
  /// COMMAND could not be executed before the wait, so it is checked again before its start.
  bool rechecks_command = false;
};

}  // namespace redlock::run
