#include "support/sandbox.h"

#include <doctest/doctest.h>

#include <filesystem>

#include "support/lock_run.h"

namespace redlock::test {
namespace {

/// $1 is the sandbox directory. overlay() mounts a sandbox directory over a host directory, with
/// symlinks to all host entries that the sandbox does not override.
constexpr const char* kSetUp = R"(
set -e
overlay() {
  mkdir -p "$1/machine$2"
  mount --bind "$2" "$1/machine$2"
  # Copy symlinks, which may be relative. Neither command overwrites the sandbox's files.
  find "$1/machine$2" -maxdepth 1 -type l -exec cp -Pn -t "$1$2" {} + || :
  ln -s -t "$1$2" "$1/machine$2"/* 2> /dev/null || :
  mount -o remount,bind,ro "$1/machine$2"
  mount --bind "$1$2" "$2"
}
ip link set lo up
overlay "$1" /etc
overlay "$1" /usr/sbin
mount --bind "$1/usr/local" /usr/local
mount --bind "$1/srv" /srv
mount -t tmpfs tmpfs /run
mkdir /run/lock
touch /srv/ready
exec sleep infinity
)";

constexpr const char* kHosts =
    "127.0.0.1 localhost lock-server\n127.0.0.2 lock-1\n127.0.0.3 lock-2\n127.0.0.4 lock-3\n";

constexpr const char* kStubScript = R"(#!/bin/sh
line="${REDLOCK_NAME-no lock}: ${0##*/}"
for each in "$@"; do line="$line [$each]"; done
echo "$line" >> /srv/ran
)";

}  // namespace

Sandbox::Sandbox() {
  for (const char* directory : {"/etc/default", "/etc/cron.d", "/etc/redlock-run",
                                "/etc/systemd/system", "/srv", "/usr/sbin"}) {
    std::filesystem::create_directories(dir_.path() + directory);
  }
  install();
  write("/etc/hosts", kHosts);
  write("/etc/crontab", "");
  dir_.write("usr/sbin/sendmail", "#!/bin/sh\nexec cat >> /srv/mail\n", 0755);
  namespace_ = std::make_unique<Run>(
      Launch({"unshare", "--mount", "--net", "sh", "-c", kSetUp, "sh", dir_.path()}).start());
  const bool ready = wait_until([this] { return exists("/srv/ready") || namespace_->ended(); });
  REQUIRE_MESSAGE((ready && !namespace_->ended()),
                  "cannot create the sandbox (requires root): " << namespace_->err());
  server_ = std::make_unique<RedisServer>(server_at("127.0.0.1"));
}

Sandbox::~Sandbox() = default;

void Sandbox::install() const {
  const std::string build = std::filesystem::path(binary()).parent_path();
  const ProcessResult result = Launch({"cmake", "--install", build, "--prefix", "/usr/local"})
                                   .env("DESTDIR", dir_.path())
                                   .run();
  REQUIRE_MESSAGE(result.termination == exit_with(0), result.err);
}

RedisServer::Options Sandbox::server_at(const std::string& address) const {
  RedisServer::Options options;
  options.port = 6379;
  options.addresses = {address};
  options.under = {"nsenter", "-t", std::to_string(namespace_->pid()), "--net"};
  return options;
}

std::vector<std::string> Sandbox::command_prefix() const {
  return {"nsenter", "-t",         std::to_string(namespace_->pid()), "--net", "--mount",
          "--root",  "--wdns=/srv"};
}

Launch Sandbox::launch(const std::vector<std::string>& argv) const {
  return Launch(argv).under(command_prefix());
}

void Sandbox::write(const std::string& path, const std::string& content, int mode) const {
  std::filesystem::create_directories(std::filesystem::path(dir_.path() + path).parent_path());
  dir_.write(path.substr(1), content, mode);
}

void Sandbox::install_stub(const std::string& path) const {
  write(path, kStubScript, 0755);
}

}  // namespace redlock::test
