#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "report/remote_commands.h"

TEST_SUITE_BEGIN("messages.remote_commands");

namespace redlock::report {
namespace {

using Words = std::vector<std::string>;

TEST_CASE("a COMMAND that only asks somebody else for the work is known, and what to do instead") {
  for (const Words& command : {
           Words{"docker", "run", "--rm", "image", "report"},
           Words{"/usr/bin/docker", "compose", "run", "report"},
           Words{"sudo", "-n", "docker", "exec", "app", "report"},
           Words{"env", "A=b", "timeout", "10m", "docker", "run", "image"},
           Words{"/bin/sh", "-c", "exec docker run image"},
           Words{"kubectl", "exec", "pod", "--", "report"},
       }) {
    CAPTURE(command);
    CHECK(advice_on_remote_work(command).find("inside the container") != std::string::npos);
  }
  CHECK(advice_on_remote_work({"ssh", "db", "dump"}).find("on that host") != std::string::npos);
  CHECK(advice_on_remote_work({"systemd-run", "--wait", "dump"}).find("--scope") !=
        std::string::npos);
  CHECK(advice_on_remote_work({"at", "now"}).starts_with("'at' "));
}

TEST_CASE("nothing is said of a COMMAND that works itself") {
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
    CHECK(advice_on_remote_work(command) == "");
  }
}

}  // namespace
}  // namespace redlock::report

TEST_SUITE_END();
