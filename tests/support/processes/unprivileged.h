// Runs programs as an unprivileged user.
#pragma once

#include <sys/types.h>

#include <string>
#include <vector>

#include "support/base/temp_dir.h"
#include "support/processes/launch.h"
#include "support/servers/redis_server.h"

namespace redlock::test {

/// Provides a directory owned by that user, with copies of redlock-run and the probe, because the
/// build directory may be accessible only to root. Requires root and setpriv (util-linux).
class Unprivileged {
 public:
  static constexpr uid_t kUser = 65534;

  Unprivileged();

  /// A file in the directory.
  std::string file(const std::string& name) const { return dir_.file(name); }
  const std::string& probe() const { return probe_; }
  /// A setuid-root copy of the probe.
  std::string setuid_probe() const;
  /// An execute-only copy of the probe; other processes cannot inspect it through /proc.
  std::string execute_only_probe() const;

  /// Prepares a program to run as that user.
  Launch launch(const std::vector<std::string>& argv) const;
  /// redlock-run with -r for `server`, `options`, the name "job" and `command`.
  Launch job(const RedisServer& server, const std::vector<std::string>& options,
             const std::vector<std::string>& command) const;

 private:
  TempDir dir_;
  std::string probe_;
  std::string binary_;
};

}  // namespace redlock::test
