#include "support/processes/unprivileged.h"

#include <doctest/doctest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>

#include "support/program/lock_run.h"

namespace redlock::test {
namespace {

std::string copied(const std::string& program, const std::string& to) {
  std::filesystem::copy_file(program, to);
  REQUIRE(::chmod(to.c_str(), 0755) == 0);
  return to;
}

}  // namespace

Unprivileged::Unprivileged() {
  REQUIRE_MESSAGE(::geteuid() == 0, "running a program as another user requires root");
  REQUIRE(::chmod(dir_.path().c_str(), 0755) == 0);
  REQUIRE(::chown(dir_.path().c_str(), kUser, kUser) == 0);
  probe_ = copied(test::probe(), dir_.file("probe"));
  binary_ = copied(binary(), dir_.file("redlock-run"));
}

std::string Unprivileged::setuid_probe() const {
  const std::string path = copied(test::probe(), dir_.file("setuid-probe"));
  REQUIRE(::chmod(path.c_str(), 04755) == 0);
  return path;
}

std::string Unprivileged::execute_only_probe() const {
  const std::string path = copied(test::probe(), dir_.file("closed-probe"));
  REQUIRE(::chmod(path.c_str(), 0711) == 0);
  return path;
}

Launch Unprivileged::launch(const std::vector<std::string>& argv) const {
  const std::string user = std::to_string(kUser);
  return Launch(argv).under(
      {"setpriv", "--reuid", user, "--regid", user, "--clear-groups", "--inh-caps", "-all"});
}

Launch Unprivileged::job(const RedisServer& server, const std::vector<std::string>& options,
                         const std::vector<std::string>& command) const {
  std::vector<std::string> argv{binary_, "-r", server.url()};
  argv.append_range(options);
  argv.emplace_back("job");
  argv.append_range(command);
  return launch(argv);
}

}  // namespace redlock::test
