// scripts/setup, and the scripts that call it, with stubs in place of apt and the build tools.
#include <doctest/doctest.h>

#include <filesystem>
#include <regex>
#include <string>
#include <vector>

#include "support/base/temp_dir.h"
#include "support/base/text.h"
#include "support/manual/document.h"
#include "support/processes/launch.h"
#include "support/runner/requirements.h"

namespace redlock::test {
namespace {

constexpr const char* kContainerBuild = "docker build -f scripts/packaging/Containerfile";

/// A copy of the scripts, with a PATH that has only basic tools and stubs, so that nothing can be
/// installed or built.
class SystemWithoutApt {
 public:
  SystemWithoutApt() {
    std::filesystem::copy(RR_SOURCE_DIR "/scripts", dir_.file("scripts"),
                          std::filesystem::copy_options::recursive);
    std::filesystem::create_directory(dir_.file("bin"));
    const std::string link = R"sh(for tool; do ln -s "$(command -v "$tool")" bin; done)sh";
    CHECK_EXIT(Launch({"sh", "-c", link, "-", "bash", "dirname", "env", "grep", "mkdir", "mktemp",
                       "nproc", "paste", "sed", "sort", "tail", "tr"})
                   .cwd(dir_.path())
                   .run(),
               exit_with(0));
    // scripts/setup would use these on files in /etc and /usr/sbin.
    stub("bin/tee", "while read -r _; do :; done");
    stub("bin/chmod", "");
    stub("bin/rm", "");
    stub("bin/g++", "echo 16.1.0");
    stub("bin/node", "echo v26.0.0");
    stub("bin/cmake", R"([ "$1" != --version ] || set -- version 4.4.0; echo cmake "$@")");
    stub("bin/ctest", "echo '  Test #1: unit.example'; echo ctest \"$@\"");
  }

  void stub(const std::string& path, const std::string& script) const {
    std::filesystem::create_directories(std::filesystem::path(dir_.file(path)).parent_path());
    std::filesystem::remove(dir_.file(path));  // never write through a link to a real tool
    dir_.write(path, "#!/bin/sh\n" + script + "\n", 0755);
  }

  Launch script(const std::string& name) const {
    return Launch({dir_.file("bin/env"), "PATH=" + dir_.file("bin"), "TMPDIR=" + dir_.path(),
                   dir_.file("scripts/" + name)});
  }

 private:
  TempDir dir_;
};

/// Command prefix that runs a program as root, with `file` in place of /etc/os-release.
std::vector<std::string> with_os_release(const std::string& file) {
  const std::string mount = R"(mount --bind "$0" /etc/os-release && exec "$@")";
  return unshare_command({"--mount", "--propagation", "private", "sh", "-c", mount, file});
}

TEST_CASE("without apt, scripts/test builds and runs the tests, and lists the requirements once") {
  const ProcessResult result = SystemWithoutApt().script("test").run();
  CHECK_EXIT(result, exit_with(0));
  CHECK(contains(result.out, "cmake --build --preset release --target unit\n"));
  CHECK(contains(result.out, "ctest --preset quick\n"));
  CHECK(contains(result.err, kContainerBuild));
  CHECK(result.err.find(kContainerBuild) == result.err.rfind(kContainerBuild));
}

TEST_CASE("scripts/test builds and runs the tests with the label full only on request") {
  const SystemWithoutApt system;
  system.stub("bin/ctest", R"(case "$*" in
    '--preset quick -N -L full') ;;
    *-N*) echo '  Test #1: e2e.example' ;;
    *) echo ctest "$@" ;;
  esac)");

  const std::string quick = system.script("test").run().out;
  CHECK(contains(quick, "--target e2e\nctest --preset quick\n"));
  CHECK(contains(quick, "It has omitted the tests with the label full"));

  for (const Launch& request : {Launch(system.script("test")).args({"-R", "example"}),
                                Launch(system.script("test")).args({"-L", "full"}),
                                Launch(system.script("test")).args({"-LE", "unit"}),
                                Launch(system.script("test")).env("RR_WHOLE", "1"),
                                Launch(system.script("test")).env("RR_NO_SKIP", "1")}) {
    CHECK(contains(request.run().out, "--target e2e e2e_full\nctest --preset release"));
  }
}

TEST_CASE("without apt, scripts/dev/fuzz and scripts/dev/sanitize run") {
  const SystemWithoutApt system;
  system.stub("build/asan/tests/fuzz", "echo fuzzed");
  const ProcessResult fuzz = system.script("dev/fuzz").run();
  CHECK_EXIT(fuzz, exit_with(0));
  CHECK(contains(fuzz.out, "fuzzed"));
  const ProcessResult sanitize = system.script("dev/sanitize").run();
  CHECK_EXIT(sanitize, exit_with(0));
  CHECK(contains(sanitize.out, "ctest --preset asan"));
}

TEST_CASE("without apt, scripts/setup lists everything that the build and the tests require") {
  const ProcessResult result = SystemWithoutApt().script("setup").run();
  CHECK_EXIT(result, exit_with(1));
  CHECK(contains(result.err, kContainerBuild));
  // The groups of each match of `pattern` in `file` are a name and, optionally, a version.
  const auto check_listed = [&](const std::string& file, const std::string& pattern) {
    CAPTURE(pattern);
    const std::string text = read_file(RR_SOURCE_DIR "/" + file);
    const std::regex expression(pattern);
    std::sregex_iterator match(text.begin(), text.end(), expression);
    CHECK(match != std::sregex_iterator());
    for (; match != std::sregex_iterator(); ++match) {
      const std::string version = match->str(2);
      const std::string wanted = match->str(1) + (version.empty() ? "" : " " + version);
      CHECK_MESSAGE(std::regex_search(result.err, std::regex(wanted, std::regex::icase)), wanted);
    }
  };
  for (const char* file : {"CMakeLists.txt", "tests/CMakeLists.txt"}) {
    check_listed(file, R"(find_package\((?!PkgConfig)(\w+) ([\d.]*))");
  }
  check_listed("CMakeLists.txt", R"((cmake)_minimum_required\(VERSION ([\d.]+))");
  check_listed("CMakeLists.txt", R"(([a-z]+)(?:_ssl)?>=([\d.]+))");
  check_listed("src/README.md", R"(requires (glibc) ([\d.]+))");
  check_listed("scripts/setup", R"(\[e2e\.[\w.]+\]='([a-z\d.]+))");
}

TEST_CASE("scripts/setup points to the Containerfile if apt cannot provide the packages") {
  SKIP_UNLESS(can_unshare());
  const SystemWithoutApt system;
  system.stub("bin/dpkg-query", "exit 1");
  system.stub("bin/apt-get", "exit 100");
  system.stub("bin/mkdir", "");
  const auto check_fails = [&](const std::string& os_release, const std::string& reason) {
    const TempDir dir;
    const ProcessResult result =
        system.script("setup").under(with_os_release(dir.write("os-release", os_release))).run();
    CHECK_EXIT(result, exit_with(1));
    CHECK_MESSAGE(contains(result.err, reason), result.err);
    CHECK(contains(result.err, kContainerBuild));
  };
  check_fails("VERSION_CODENAME=jammy\n", "jammy are too old");
  check_fails("VERSION_CODENAME=virginia\nUBUNTU_CODENAME=jammy\n", "jammy are too old");
  check_fails("VERSION_CODENAME=trixie\n", "apt-get install failed");
}

TEST_CASE("scripts/setup names a tool that is missing or too old, before it installs anything") {
  SKIP_UNLESS(can_unshare());
  struct Row {
    std::string tool, script, message;
    int status = 3;
  };
  for (const Row& row : std::vector<Row>{
           {"g++", "echo 9", "GCC 16 or newer is required (found: 9)"},
           {"g++", "exit 127", "GCC 16 or newer is required (found: none)"},
           {"cmake", "echo cmake version 4.3.4", "CMake 4.4 or newer is required (found: 4.3.4)"},
           {"cmake", "echo cmake version 4.10.0", "apt-get install failed", 1},
           {"node", "echo v20.19.2", "Node.js 26 or newer is required (found: 20.19.2)"}}) {
    const SystemWithoutApt system;
    const TempDir dir;
    system.stub("bin/dpkg-query", "exit 1");
    system.stub("bin/apt-get", "exit 100");
    system.stub("bin/mkdir", "");
    system.stub("bin/" + row.tool, row.script);

    const std::string os_release = dir.write("os-release", "VERSION_CODENAME=trixie\n");
    const ProcessResult result = system.script("setup").under(with_os_release(os_release)).run();
    CHECK_EXIT(result, exit_with(row.status));
    CHECK_MESSAGE(contains(result.err, row.message), result.err);
  }
}

TEST_CASE("without GCC 16 or CMake 4.4, scripts/demo stops after the advice of scripts/setup") {
  SKIP_UNLESS(can_unshare());
  const TempDir dir;
  const auto check_stops = [&dir](const SystemWithoutApt& system, const std::string& codename) {
    const std::string os_release = dir.write("os-release", "VERSION_CODENAME=" + codename + "\n");
    const ProcessResult result = system.script("demo").under(with_os_release(os_release)).run();
    INFO(result.err);
    CHECK_EXIT(result, exit_with(70));
    CHECK(contains(result.err, "or newer is required (found: 3)"));
    CHECK(contains(result.err, "micromamba; see \"Build requirements\" in " + kInstallPage));
    CHECK(result.err.find(kContainerBuild) == result.err.rfind(kContainerBuild));
    CHECK(!contains(result.err, "scripts/demo:"));
  };

  for (const std::string tool : {"g++", "cmake"}) {
    const SystemWithoutApt system;
    system.stub("bin/" + tool, "echo 3");
    check_stops(system, "trixie");

    system.stub("bin/dpkg-query", "exit 1");
    system.stub("bin/apt-get", "exit 100");
    check_stops(system, "trixie");
    check_stops(system, "jammy");
  }
}

TEST_CASE("without apt, scripts/demo still builds if it has the compiler and CMake") {
  const SystemWithoutApt system;
  system.stub("bin/cmake", R"([ "$1" = --version ] && echo 4.4.0)");
  const auto check_builds = [](const Launch& demo) {
    const ProcessResult result = demo.run();
    CHECK_EXIT(result, exit_with(70));
    CHECK(contains(result.err, "continuing anyway"));
    CHECK(contains(result.err, "the build failed"));
  };

  check_builds(system.script("demo"));

  system.stub("bin/g++", "echo 12");
  system.stub("bin/g++-16", "echo 16");
  check_builds(system.script("demo").env("CXX", "g++-16"));
}

TEST_CASE("only the full scripts/setup installs the databases, without a cluster or a service") {
  SKIP_UNLESS(can_unshare());
  const SystemWithoutApt system;
  const TempDir dir;
  system.stub("bin/dpkg-query", "exit 1");
  for (const std::string tool : {"apt-get", "mkdir", "rm", "update-rc.d"})
    system.stub("bin/" + tool, "echo " + tool + " \"$@\" >> " + dir.file("calls"));
  system.stub("bin/tee", "while read -r line; do echo \"$1: $line\"; done >> " + dir.file("calls"));
  for (const std::string script : {"clients", "hiredis", "released", "servers"})
    system.stub("scripts/deps/" + script, "");
  const auto calls_of = [&](const std::vector<std::string>& options) {
    dir.write("calls", "");
    const std::string os_release = dir.write("os-release", "VERSION_CODENAME=trixie\n");
    CHECK_EXIT(system.script("setup").args(options).under(with_os_release(os_release)).run(),
               exit_with(0));
    return read_file(dir.file("calls"));
  };

  for (const std::string& calls :
       {calls_of({"--build"}), calls_of({"--tests", "e2e.manual.database_jobs"})}) {
    CHECK(contains(calls, " redis-server "));
    CHECK(!contains(calls, "postgresql"));
    CHECK(!contains(calls, "pgbouncer"));
    CHECK(!contains(calls, "mariadb"));
  }

  const std::string calls = calls_of({});
  const std::string setting = "/etc/postgresql-common/createcluster.d/redlock-run-setup.conf";
  INFO(calls);
  REQUIRE(contains(calls, " mariadb-server-core "));
  CHECK(contains(calls, " install --no-remove "));
  CHECK(calls.find(setting + ": create_main_cluster = false\n") < calls.find(" --no-remove "));
  CHECK(contains(calls, "update-rc.d postgresql disable\n"));
  CHECK(contains(calls, "update-rc.d pgbouncer disable\n"));
  CHECK(calls.ends_with(" " + setting + "\n"));  // the call of rm
}

TEST_CASE("scripts/setup omits an optional package that conflicts, and names a required one") {
  SKIP_UNLESS(can_unshare());
  const SystemWithoutApt system;
  const TempDir dir;
  for (const std::string tool : {"mkdir", "update-rc.d"}) system.stub("bin/" + tool, "");
  for (const std::string script : {"clients", "hiredis", "released", "servers"})
    system.stub("scripts/deps/" + script, "");
  system.stub("bin/dpkg-query", R"(
    shift 3
    for package; do
      case " $MISSING " in *" $package "*) ;; *) echo "$package installed" ;; esac
    done)");
  system.stub("bin/apt-get", R"(
    case "$* " in
      *" --simulate "*" $CONFLICTING "*) echo 'Remv rival [1.0]' ;;
      *" --no-remove "*" $CONFLICTING "*) exit 100 ;;
      *" --no-remove "*) echo "$*" > "$INSTALLED" ;;
    esac)");
  const auto setup = [&](const std::string& missing, const std::string& conflicting) {
    return system.script("setup")
        .under(with_os_release(dir.write("os-release", "VERSION_CODENAME=trixie\n")))
        .env("MISSING", missing)
        .env("CONFLICTING", conflicting)
        .env("INSTALLED", dir.write("installed", ""))
        .run();
  };
  const std::string notice = "omitting mariadb-server-core, which conflicts with rival;";

  const ProcessResult first = setup("cron mariadb-server-core zsh", "mariadb-server-core");
  CHECK_EXIT(first, exit_with(0));
  CHECK(contains(first.err, notice));
  CHECK(read_file(dir.file("installed")).ends_with(" --no-install-recommends cron zsh\n"));

  const ProcessResult repeated = setup("mariadb-server-core", "mariadb-server-core");
  CHECK_EXIT(repeated, exit_with(0));
  CHECK(contains(repeated.err, notice));
  CHECK(read_file(dir.file("installed")) == "");

  const ProcessResult required = setup("cron redis-server", "redis-server");
  CHECK_EXIT(required, exit_with(1));
  CHECK(contains(required.err, "redis-server conflicts with rival;"));
}

TEST_CASE("scripts/deps/servers omits the servers of a release that the mirror lacks") {
  const TempDir dir;
  std::filesystem::create_directories(dir.file("scripts/deps"));
  std::filesystem::copy(RR_SOURCE_DIR "/scripts/deps/servers", dir.file("scripts/deps"));
  dir.write("scripts/deps/apt-suite", R"(
    debian_mirror() { echo mirror; }
    apt_suite() { [[ $3 != "$ARCHIVED" ]] || { echo 'no Release file'; return 100; }; }
    apt-get() { :; }
    dpkg-deb() { echo '#!/bin/sh' > "$3/ld-linux.so" && chmod +x "$3/ld-linux.so"; }
  )");
  Launch script({dir.file("scripts/deps/servers")});
  const std::string servers = dir.file("build/deps/servers/");

  const ProcessResult partial = script.env("ARCHIVED", "bookworm").run();
  CHECK_EXIT(partial, exit_with(0));
  CHECK(contains(partial.err, "no Release file\nscripts/deps/servers: omitting redis-7: "));
  CHECK(!exists(servers + "redis-7"));
  CHECK(exists(servers + "redis-8"));
  CHECK(exists(servers + "valkey-8"));

  // The next call downloads only what is missing.
  const ProcessResult rest = script.env("ARCHIVED", "trixie").run();
  CHECK_EXIT(rest, exit_with(0));
  CHECK(rest.err == "scripts/deps/servers: unpacking redis-7 for the tests\n");
  CHECK(exists(servers + "redis-7"));
  CHECK(script.run().err == "");
}

/// scripts/deps/toolchain, with the system's directories moved into a temporary one, and a stub in
/// place of micromamba.
class ToolchainMachine {
 public:
  ToolchainMachine() {
    for (const char* directory : {"stubs", "tmp", "opt", "usr/local/bin", "etc/ld.so.conf.d"})
      std::filesystem::create_directories(dir_.file(directory));
    const std::string script = source_text("scripts/deps/toolchain");
    const std::string body = script.substr(script.find('\n'));
    dir_.write("toolchain",
               std::regex_replace(body, std::regex("/(opt|usr|etc)/"), dir_.path() + "$&"));

    dir_.write("stubs/ldconfig", "#!/bin/sh\n", 0755);
    // As with the real program, --quiet hides errors, and what it installs has its prefix built in.
    dir_.write("stubs/micromamba", R"sh(#!/bin/sh
      case "$*" in *--quiet*) exec 2> /dev/null ;; esac
      until [ "$1" = --prefix ]; do shift; done
      mkdir -p "$2/bin" "$2/lib"
      case "${2##*/}: $FAULT" in
        'gcc: offline' | 'tools: second download') echo 'Could not resolve host' >&2; exit 1 ;;
        'tools: TERM' | 'tools: KILL') kill -s "$FAULT" "$SCRIPT_PID"; exit 1 ;;
      esac

      echo "$VERSION" | tee "$2/lib/specs" > "$2/version"
      for name in cmake "$(uname -m)-conda-linux-gnu-gcc" "$(uname -m)-conda-linux-gnu-g++"; do
        echo "#!/bin/sh
          case \$* in *-print-libgcc*) echo $2/lib/libgcc.a ;; *) cat $2/version ;; esac
        " > "$2/bin/$name"
        chmod +x "$2/bin/$name"
      done)sh",
               0755);
  }

  ProcessResult install(const std::string& version, const std::string& fault = "") const {
    // The outer shell reports a signal as a status.
    const std::string command = "bash -c 'export SCRIPT_PID=$$; source ./toolchain'; exit $?";
    return Launch(unshare_command({"sh", "-c", command}))
        .cwd(dir_.path())
        .env("PATH", dir_.file("stubs") + ":/usr/bin:/bin")
        .env("TMPDIR", dir_.file("tmp"))
        .env("VERSION", version)
        .env("FAULT", fault)
        .run();
  }

  /// The versions that the installed gcc and cmake print.
  std::string versions() const { return output_of("usr/local/bin/gcc; usr/local/bin/cmake"); }

  /// The directories that the script has left.
  std::string directories() const {
    return output_of("find opt tmp -mindepth 1 -maxdepth 2 | sort");
  }

 private:
  std::string output_of(const std::string& command) const {
    return Launch({"sh", "-c", command}).cwd(dir_.path()).run().out;
  }

  TempDir dir_;
};

TEST_CASE("scripts/deps/toolchain prints micromamba's error, and keeps the earlier installation") {
  SKIP_UNLESS(can_unshare());
  for (const std::string fault : {"offline", "second download"}) {
    CAPTURE(fault);
    const ToolchainMachine machine;
    CHECK_EXIT(machine.install("1", fault), exit_with(1));
    CHECK(machine.directories() == "");

    CHECK_EXIT(machine.install("1"), exit_with(0));
    const std::string directories = machine.directories();

    const ProcessResult failed = machine.install("2", fault);
    CHECK_EXIT(failed, exit_with(1));
    CHECK_MESSAGE(contains(failed.err, "Could not resolve host"), failed.err);
    CHECK(machine.versions() == "1\n1\n");
    CHECK(machine.directories() == directories);

    const ProcessResult upgraded = machine.install("2");
    CHECK_EXIT(upgraded, exit_with(0));
    CHECK(upgraded.out + upgraded.err == "");
    CHECK(machine.versions() == "2\n2\n");
    CHECK(machine.directories() == directories);
  }
}

TEST_CASE("scripts/deps/toolchain restores the earlier installation after an interruption") {
  SKIP_UNLESS(can_unshare());
  const ToolchainMachine machine;
  CHECK_EXIT(machine.install("1"), exit_with(0));

  CHECK_EXIT(machine.install("2", "TERM"), exit_with(143));
  CHECK(machine.versions() == "1\n1\n");

  // After SIGKILL, only the next run can do that.
  CHECK_EXIT(machine.install("2", "KILL"), exit_with(137));
  CHECK_EXIT(machine.install("2", "offline"), exit_with(1));
  CHECK(machine.versions() == "1\n1\n");
}

}  // namespace
}  // namespace redlock::test
