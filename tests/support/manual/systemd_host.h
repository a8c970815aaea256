// A simulated host that runs systemd. Several can share one Sandbox.
#pragma once

#include <string>
#include <vector>

#include "support/manual/sandbox.h"
#include "support/processes/launch.h"
#include "support/system/cgroups.h"

namespace redlock::test {

/// Runs the installed systemd as init under a host name of its own, with stubs for the standard
/// targets and the units in /etc/systemd/system and /usr/local/lib/systemd/system.
class SystemdHost {
 public:
  explicit SystemdHost(const Sandbox& sandbox);

  /// Prepares a shell script to run on this host.
  Launch shell(const std::string& script) const;
  /// Runs systemctl and returns its output; fails the test on error.
  std::string systemctl(const std::string& arguments) const;
  std::string property(const std::string& unit, const std::string& name) const;
  /// Waits until a property starts with `value`; fails the test on timeout.
  void wait_for(const std::string& unit, const std::string& name, const std::string& value) const;

 private:
  std::vector<std::string> command_prefix() const;

  const TestCgroup group_;
  Run run_;
  pid_t init_ = -1;
};

}  // namespace redlock::test
