// Follows the instructions to try, install, upgrade and uninstall the program, with a umask of 027.
// scripts/maintainer/try-release tests the packages.
#include <doctest/doctest.h>

#include <filesystem>
#include <string>

#include "support/manual/document.h"
#include "support/manual/sandbox.h"
#include "support/program/lock_run.h"
#include "support/runner/requirements.h"

namespace redlock::test {
namespace {

/// A configured host without an installation. The program has been copied to /srv.
class NewHost {
 public:
  NewHost() {
    follow("mv /usr/local/bin/redlock-run . && chown app redlock-run && chmod 640 redlock-run");
  }

  /// Runs `commands`, which must all succeed, as root. Returns their output.
  std::string follow(const std::string& commands) const {
    CAPTURE(commands);
    const ProcessResult result = Launch({"sh", "-ec", "sudo() { \"$@\"; }\n" + commands})
                                     .umask(027)
                                     .under(sandbox.command_prefix())
                                     .run();
    CHECK_EXIT(result, exit_with(0));
    return result.out;
  }

  /// Checks that `commands` install the program for all users, and replace it while a job runs.
  void check_install_and_upgrade(const std::string& commands) const {
    follow(commands);
    Run job = sandbox
                  .shell(
                      "/usr/local/bin/redlock-run job -c 'touch in; until [ -e go ]; do sleep "
                      "0.02; done'")
                  .start();
    job.run_until([this] { return sandbox.exists("/srv/in"); });

    follow(commands);
    CHECK_EXIT(sandbox.shell("redlock-run job true").run(), exit_with(75));
    sandbox.write("/srv/go", "");
    CHECK_EXIT(job.wait(), exit_with(0));
    CHECK(installed("! -perm -o=r") == "");
  }

  /// The paths in /usr/local that match an `expression` of find(1), apart from the sandbox's
  /// mounts.
  std::string installed(const std::string& expression) const {
    return follow("find /usr/local -name host -prune -o " + expression + " -print");
  }

  void remove_program() const {
    follow("groupdel() { :; }\n" + code_block(kInstallPage, "Uninstall", "groupdel"));
  }

  Sandbox sandbox{kGroupMember};
};

TEST_CASE("the README's trial needs neither an installation nor a configuration file") {
  SKIP_UNLESS(is_privileged());
  const NewHost host;
  host.follow("install -D -t build/release redlock-run && rm /etc/redlock-run.conf");

  Launch trial = host.sandbox.shell(readme_block(" -r "));
  const std::string variable = code_span(kReadme, kWholePage, "_PASSWORD");
  const ProcessResult result = trial.env(variable, host.sandbox.password()).run();
  CHECK_EXIT(result, exit_with(0));
  CHECK(result.out + result.err == "locked\n");
}

TEST_CASE("the README's command installs and upgrades the program, and the manual's remove it") {
  SKIP_UNLESS(is_privileged());
  const NewHost host;
  host.check_install_and_upgrade(readme_block("install redlock-run"));

  host.remove_program();
  CHECK(host.installed("-type f") == "");
  CHECK(!host.sandbox.exists("/etc/redlock-run.conf"));
}

TEST_CASE("a tarball is installed and upgraded, and the manual lists all its files for removal") {
  SKIP_UNLESS(is_privileged());
  const NewHost host;
  const TempDir dir;
  CHECK_EXIT(cmake_install(dir.file("top")).run(), exit_with(0));
  // Like the tarball of scripts/lib/package, this one has no entries for directories.
  const char* const pack = "find top -type f | tar -c -T - | gzip -1 > FILE";
  CHECK_EXIT(Launch({"sh", "-c", pack}).cwd(dir.path()).run(), exit_with(0));
  host.sandbox.write("/srv/FILE", read_file(dir.file("FILE")));

  host.check_install_and_upgrade(code_block(kInstallPage, "Packages", "tar "));

  host.remove_program();
  host.follow(code_block(kInstallPage, "Uninstall", "share/doc"));
  CHECK(host.installed("-type f") == "");
}

TEST_CASE("all users can read what cmake installs") {
  const TempDir prefix;
  // As in cmake_install(), naming the component preserves the manifest of the user's installation.
  const std::string command =
      replace_all(value_in(code_block(kInstallPage, "From the source tree", "cmake"), "sudo "),
                  "build/release", ". --component Unspecified");
  CHECK_EXIT(Launch({"sh", "-c", command})
                 .cwd(std::filesystem::path(binary()).parent_path())
                 .env("DESTDIR", prefix.path())
                 .umask(027)
                 .run(),
             exit_with(0));
  REQUIRE(!std::filesystem::is_empty(prefix.path()));

  using std::filesystem::perms;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(prefix.path())) {
    CHECK_MESSAGE((entry.status().permissions() & perms::others_read) != perms::none,
                  entry.path().string());
  }
}

TEST_CASE("a user can install and configure the program without root access") {
  SKIP_UNLESS(is_privileged());
  const NewHost host;
  host.follow(
      "install -D -o app -m 600 -t .config /etc/redlock-run.conf; rm /etc/redlock-run.conf");

  const std::string script = code_block(kInstallPage, "Without root access", "install ") +
                             ".local/bin/redlock-run job true";
  CHECK_EXIT(host.sandbox.shell(script).env("HOME", "/srv").run(), exit_with(0));
}

}  // namespace
}  // namespace redlock::test
