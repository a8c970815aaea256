#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "report/command_text.h"

namespace redlock::report {
namespace {

using Words = std::vector<std::string>;

TEST_CASE("a COMMAND that delegates its work gets a warning with a remedy") {
  for (const Words& command : {
           Words{"docker", "run", "--rm", "image", "report"},
           Words{"/usr/bin/docker", "compose", "run", "report"},
           Words{"sudo", "-n", "docker", "exec", "app", "report"},
           Words{"env", "A=b", "timeout", "10m", "docker", "run", "image"},
           Words{"/bin/sh", "-c", "exec docker run image"},
           Words{"chronic", "setsid", "docker", "run", "image"},
           Words{"kubectl", "exec", "pod", "--", "report"},
       }) {
    CAPTURE(command);
    CHECK(remote_command_warning(command).contains("inside the container"));
  }
  CHECK(remote_command_warning({"ssh", "db", "dump"}).contains("on the remote host"));
  CHECK(remote_command_warning({"systemd-run", "--wait", "dump"}).contains("--scope"));
  CHECK(remote_command_warning({"at", "now"}).starts_with("'at' "));
}

TEST_CASE("other commands get no warning") {
  for (const Words& command : {
           Words{"report"},
           Words{"docker", "build", "."},
           Words{"docker", "compose", "up", "-d"},
           Words{"systemd-run", "--scope", "dump"},
           Words{"/bin/sh", "-c", "report | ssh db cat"},
           Words{"/bin/sh", "-c", ""},
           Words{"sshd"},
           Words{"env"},
       }) {
    CAPTURE(command);
    CHECK(remote_command_warning(command) == "");
  }
}

}  // namespace
}  // namespace redlock::report
