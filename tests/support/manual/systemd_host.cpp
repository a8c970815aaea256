#include "support/manual/systemd_host.h"

#include <doctest/doctest.h>

#include "support/processes/process.h"

namespace redlock::test {
namespace {

constexpr const char* kUnitPath = "/etc/systemd/system:/usr/local/lib/systemd/system";

constexpr const char* kBoot = R"(
set -e
mount -t tmpfs tmpfs /run
mount -t cgroup2 cgroup2 /sys/fs/cgroup
exec env -i container=test SYSTEMD_UNIT_PATH="$1" SYSTEMD_GENERATOR_PATH=/none \
  /lib/systemd/systemd --system --log-target=console --log-level=info --show-status=no
)";

Run boot(const Sandbox& sandbox, const TestCgroup& group) {
  for (const char* target :
       {"default", "sysinit", "basic", "timers", "network-online", "multi-user", "shutdown"}) {
    sandbox.write("/etc/systemd/system/" + std::string(target) + ".target", "[Unit]\n");
  }
  return Launch({"unshare", "--pid", "--fork", "--kill-child", "--mount", "--mount-proc",
                 "--cgroup", "--uts", "sh", "-c", kBoot, "sh", kUnitPath})
      .under(sandbox.command_prefix())
      .under(group.command_prefix())
      .start();
}

}  // namespace

SystemdHost::SystemdHost(const Sandbox& sandbox)
    : group_(TestCgroup::unified()), run_(boot(sandbox, group_)) {
  const bool up = wait_until([this] {
    if (init_ < 0) {
      for (const pid_t child : children_of(run_.pid())) {
        const auto stat = process_stat(child);
        if (stat && stat->name == "systemd") init_ = child;
      }
    }
    return run_.ended() ||
           (init_ > 0 &&
            shell("systemctl is-active default.target").run().termination == exit_with(0));
  });
  REQUIRE_MESSAGE((up && !run_.ended()), "systemd did not start: " << run_.out() << run_.err());
  CHECK_EXIT(shell("hostname host" + std::to_string(init_)).run(), exit_with(0));
}

std::vector<std::string> SystemdHost::command_prefix() const {
  return {"nsenter", "-t",    std::to_string(init_), "--net", "--mount", "--root",
          "--pid",   "--uts", "--wdns=/srv"};
}

Launch SystemdHost::shell(const std::string& script) const {
  return Launch({"sh", "-c", script}).env("SYSTEMD_UNIT_PATH", kUnitPath).under(command_prefix());
}

std::string SystemdHost::systemctl(const std::string& arguments) const {
  const ProcessResult result = shell("systemctl " + arguments).run();
  REQUIRE_MESSAGE(result.termination == exit_with(0),
                  "systemctl " << arguments << ": " << result.err);
  return result.out;
}

std::string SystemdHost::property(const std::string& unit, const std::string& name) const {
  std::string value = systemctl("show --value -p " + name + " " + unit);
  return value.substr(0, value.find('\n'));
}

void SystemdHost::wait_for(const std::string& unit, const std::string& name,
                           const std::string& value) const {
  std::string seen;
  const bool matched = wait_until([&] { return (seen = property(unit, name)).starts_with(value); });
  REQUIRE_MESSAGE(matched, unit << ": " << name << " is '" << seen << "', not '" << value << "'; "
                                << run_.out());
}

}  // namespace redlock::test
