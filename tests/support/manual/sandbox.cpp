#include "support/manual/sandbox.h"

#include <doctest/doctest.h>
#include <unistd.h>

#include <cstddef>
#include <filesystem>

#include "support/manual/document.h"
#include "support/program/lock_run.h"
#include "support/runner/machine.h"
#include "support/runner/retry.h"

namespace redlock::test {
namespace {

/// $1 is the sandbox directory, and $2 that of the test programs.
///
/// overlay() mounts a sandbox directory over a host directory, with
/// symlinks to all host entries that the sandbox does not override. The links do not pass through
/// $1, which only root can access.
constexpr const char* kSetUp = R"(
set -e
overlay() {
  host=/usr/local/host$2
  mkdir -p "$host"
  mount --bind "$2" "$host"
  # Copy symlinks, which may be relative. Neither command overwrites the sandbox's files.
  find "$host" -maxdepth 1 -type l -exec cp -Pn -t "$1$2" {} + || :
  ln -s -t "$1$2" "$host"/* 2> /dev/null || :
  # Hide the host's own redlock-run configuration.
  find "$1$2" -maxdepth 1 -type l -name 'redlock-run*' -delete
  mount -o remount,bind,ro "$host"
  mount --bind "$1$2" "$2"
}
ip link set lo up
find "$1" -mindepth 1 -type d -exec chmod 755 {} +
# Keep the probe and the LD_PRELOAD libraries visible if the sandbox replaces a parent directory.
case $2 in /srv/* | /usr/local/*)
  (umask 022 && mkdir -p "$1$2")
  mount --bind -o ro "$2" "$1$2"
esac
mount --rbind "$1/usr/local" /usr/local
overlay "$1" /etc
overlay "$1" /usr/sbin
mount --rbind "$1/srv" /srv
mount -t tmpfs tmpfs /run
mkdir /run/lock
chmod 777 /run/lock /srv
touch /srv/ready
exec sleep infinity
)";

constexpr uid_t kMemberId = 60901;
constexpr gid_t kConfigGroup = 60902;

constexpr const char* kHosts =
    "127.0.0.1 localhost lock-server\n127.0.0.2 lock-1\n127.0.0.3 lock-2\n127.0.0.4 lock-3\n";

constexpr const char* kStubScript = R"(#!/bin/sh
line="${REDLOCK_NAME-no lock}: ${0##*/}"
for each in "$@"; do line="$line [$each]"; done
echo "$line" >> /srv/ran
)";

}  // namespace

std::string root_and_group_member() {
  std::string user;
  SUBCASE("as root") {
    user = "root";
  }
  SUBCASE("as a member of the group") {
    user = kGroupMember;
  }
  return user;
}

Sandbox::Sandbox() {
  start();
}

Sandbox::Sandbox(const std::string& user)
    : user_(user), password_(value_in(readme_block("\nrequirepass "), "requirepass ")) {
  write("/etc/redlock-run.conf", recipe_config(), 0640);
  REQUIRE(::chown(dir_.file("etc/redlock-run.conf").c_str(), 0, kConfigGroup) == 0);
  add_accounts();
  start();
}

/// The new entries come first, so that they override host accounts with the same names.
void Sandbox::add_accounts() const {
  const std::string id = std::to_string(kMemberId);
  write("/etc/passwd",
        kGroupMember + ":*:" + id + ":" + id + "::/srv:/bin/sh\n" + read_file("/etc/passwd"));
  write("/etc/group", "redlock:*:" + std::to_string(kConfigGroup) + ":" + kGroupMember + "\n" +
                          kGroupMember + ":*:" + id + ":\n" + read_file("/etc/group"));
}

void Sandbox::start() {
  for (const char* directory :
       {"/etc/default", "/etc/cron.d", "/etc/systemd/system", "/srv", "/usr/sbin"}) {
    std::filesystem::create_directories(dir_.path() + directory);
  }
  write("/usr/local/bin/redlock-run", read_file(binary()), 0755);
  write("/etc/hosts", kHosts);
  write("/etc/crontab", "");
  dir_.write("usr/sbin/sendmail", "#!/bin/sh\nexec cat >> /srv/mail\n", 0755);
  namespace_ = std::make_unique<Run>(Launch({"unshare", "--mount", "--net", "sh", "-c", kSetUp,
                                             "sh", dir_.path(), executable_directory()})
                                         .start());
  const bool ready = wait_until([this] { return exists("/srv/ready") || namespace_->ended(); });
  REQUIRE_MESSAGE((ready && !namespace_->ended()),
                  "cannot create the sandbox (requires root): " << namespace_->err());
  server_ = std::make_unique<RedisServer>(server_at("127.0.0.1"));
}

Sandbox::~Sandbox() {
  (void)ran();  // reports a repeat, even if the test has failed before its own check
}

RedisServer::Options Sandbox::server_at(const std::string& address) const {
  RedisServer::Options options;
  options.port = 6379;
  options.password = password_;
  options.addresses = {address};
  options.under = {"nsenter", "-t", std::to_string(namespace_->pid()), "--net"};
  return options;
}

std::vector<std::string> Sandbox::command_prefix() const {
  const std::string pid = std::to_string(namespace_->pid());
  // Launch sets this variable to hide the host's configuration. The sandbox has its own.
  return {"env",        "--unset=REDLOCK_RUN_CONFIG",
          "nsenter",    "-t",
          pid,          "--net",
          "--mount",    "--root",
          "--wdns=/srv"};
}

std::vector<std::string> Sandbox::user_prefix() const {
  if (user_ == "root") return {};
  return {"setpriv", "--reuid", user_, "--regid", user_, "--init-groups"};
}

Launch Sandbox::launch(const std::vector<std::string>& argv) const {
  return Launch(argv).under(user_prefix()).under(command_prefix());
}

void Sandbox::write(const std::string& path, const std::string& content, int mode) const {
  std::filesystem::create_directories(std::filesystem::path(dir_.path() + path).parent_path());
  dir_.write(path.substr(1), content, mode);
}

void Sandbox::remove(const std::string& path) const {
  REQUIRE(std::filesystem::remove(dir_.path() + path));
}

void Sandbox::install_stub(const std::string& path) const {
  write(path, kStubScript, 0755);
}

std::string Sandbox::ran() const {
  std::string lines = read("/srv/ran");
  forbid_retry_if_repeated(lines, '\n');
  return lines;
}

std::string Sandbox::mail() const {
  // The cron of Debian 13 encodes its mail as quoted-printable, which can split any word.
  std::string text = read("/srv/mail");
  for (std::size_t at = 0; (at = text.find("=\n", at)) != std::string::npos;) text.erase(at, 2);
  return text;
}

}  // namespace redlock::test
