// The hosts on which the transcripts of the manual run.
#pragma once

#include <ctime>
#include <string>

#include "e2e/virtual_time.h"
#include "support/manual/sandbox.h"
#include "support/manual/transcript.h"
#include "support/processes/launch.h"

namespace redlock::test {

/// Any number of hosts that are set up as in the README, and share one Sandbox and its empty
/// server. Commands run in /srv as root, on behalf of the user alice. The clock starts on a Monday
/// at 02:30 UTC, so that no output depends on when the test runs. Requires root.
class TranscriptHosts {
 public:
  /// Returns to the real time, and reveals the server's clock, which --check reports on.
  void use_real_clock() {
    time.advance_to(std::time(nullptr) - VirtualTime::kStart);
    sandbox.server().command({"ACL", "SETUSER", "default", "+time"});
  }

  Sandbox sandbox{"root"};
  VirtualTime time{{}, {&sandbox.server()}};
  TranscriptRunner runner{[this](const std::string& host) {
    time.host = host;
    return time.launch({}, "sh").env("SUDO_USER", "alice").under(sandbox.command_prefix());
  }};
};

}  // namespace redlock::test
