#include "support/runner/requirements.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <filesystem>

#include "base/unique_fd.h"
#include "support/base/temp_dir.h"
#include "support/processes/launch.h"

namespace redlock::test {
namespace {

bool command_succeeds(const std::vector<std::string>& argv) {
  return Launch(argv).run().termination == exit_with(0);
}

Requirement can_mount_with(const std::string& device) {
  if (!is_privileged().met) return is_privileged();
  const UniqueFd opened(::open(device.c_str(), O_RDWR | O_CLOEXEC));
  return {static_cast<bool>(opened), device};
}

}  // namespace

Requirement is_root() {
  return {::geteuid() == 0, "root"};
}

Requirement is_privileged() {
  if (!is_root().met) return is_root();
  static const bool met = command_succeeds(
      {"unshare", "--net", "--pid", "--fork", "--mount-proc", "--propagation", "private", "true"});
  return {met, "CAP_SYS_ADMIN (in a container, --privileged)"};
}

Requirement can_inspect_runner() {
  return is_privileged();
}

Requirement can_unshare() {
  static const bool met = command_succeeds(unshare_command({"--net", "true"}));
  return {met, "root or user namespaces"};
}

Requirement can_increase_nice_value() {
  return {::getpriority(PRIO_PROCESS, 0) < 19, "a nice value below 19"};
}

Requirement can_write_core_files() {
  const TempDir dir;
  // Do not try it if the dump would go to another directory or to the machine's crash reporter.
  if (read_file("/proc/sys/kernel/core_pattern").find_first_of("/|@") == std::string::npos)
    Launch({"prlimit", "--core=unlimited", "sh", "-c", "kill -ABRT $$"}).cwd(dir.path()).run();
  return {!std::filesystem::is_empty(dir.path()), "core files in the working directory"};
}

Requirement has_ipv6() {
  sockaddr_in6 address{};
  address.sin6_family = AF_INET6;
  address.sin6_addr = in6addr_loopback;
  const UniqueFd socket(::socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0));
  return {::bind(socket.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) == 0, "IPv6"};
}

Requirement can_mount_fuse() {
  return can_mount_with("/dev/fuse");
}

Requirement can_mount_image() {
  return can_mount_with("/dev/loop-control");
}

Requirement has_program(const std::string& name, const std::string& package) {
  return {command_succeeds({"sh", "-c", "command -v \"$0\"", name}), "the package " + package};
}

Requirement has_python_module(const std::string& module) {
  return {command_succeeds({"/usr/bin/python3", "-c", "import " + module}),
          "the package python3-" + module};
}

std::vector<std::string> unshare_command(std::vector<std::string> options) {
  if (!is_privileged().met) options.insert(options.begin(), "--map-root-user");
  options.insert(options.begin(), "unshare");
  return options;
}

}  // namespace redlock::test
