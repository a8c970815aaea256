// How the executable is built and deployed.
#include <doctest/doctest.h>

#include <cstdlib>
#include <filesystem>
#include <string>
#include <vector>

#include "base/static_build.h"
#include "support/program/lock_run.h"
#include "support/runner/skip.h"
#include "support/servers/certificates.h"

namespace redlock::test {
namespace {

TEST_CASE("a copy of the executable works alone and can be replaced under a holder and a waiter") {
  const TempDir dir;
  const std::string program = dir.file("redlock-run");
  std::filesystem::copy_file(binary(), program);
  CHECK_EXIT(Launch({program, "--help"}).run(), exit_with(0));
  RedisServer server;
  Run holder =
      Launch({program, "-r", server.url(), "job", probe(), "await", dir.file("go")}).start();
  holder.run_until([&] { return server.exists(kJobKey); });
  Run waiter =
      Launch({program, "-r", server.url(), "-w", "inf", "job", "sh", "-c", "exit 5"}).start();
  waiter.run_until([&] { return server.calls("subscribe") > 0; });
  dir.write("new", "not an executable");
  std::filesystem::rename(dir.file("new"), program);
  touch(dir.file("go"));
  CHECK_EXIT(holder.wait(), exit_with(0));
  CHECK_EXIT(waiter.wait(), exit_with(5));
}

// RR_BINARY selects another build. The sanitized one is not PIE, so that it starts faster.
bool is_own_dynamic_build() {
  return !is_static_build() && std::getenv("RR_BINARY") == nullptr;
}

std::string read_elf(const std::string& option) {
  return Launch({"readelf", option, binary()}).run().out;
}

Requirement is_release_build() {
  return {!contains(read_elf("--dynamic"), "libstdc++"), "a build with RR_STATIC=PARTIAL"};
}

TEST_CASE("the executable is PIE, and its relocations are read-only" *
          doctest::skip(!is_own_dynamic_build())) {
  const std::string dynamic = read_elf("--dynamic");
  CHECK(contains(dynamic, " PIE"));
  CHECK(contains(dynamic, "BIND_NOW"));
  CHECK(contains(dynamic, "libc.so"));
  CHECK(contains(read_elf("--segments"), "GNU_RELRO"));
}

TEST_CASE("the release executable names OpenSSL, but does not link it" *
          doctest::skip(!is_own_dynamic_build())) {
  SKIP_UNLESS(is_release_build());
  INFO("add the functions that `nm -Du` shows to src/redis/openssl_loader.cpp");
  const std::string dynamic = read_elf("--dynamic");
  CHECK(!contains(dynamic, "libssl"));
  CHECK(!contains(dynamic, "libcrypto"));
  CHECK(contains(read_elf("--string-dump=.note.dlopen"), R"("soname":["libssl.so.)"));
}

TEST_CASE("without a usable OpenSSL, jobs run, and TLS fails with the cause" *
          doctest::skip(!is_own_dynamic_build())) {
  SKIP_UNLESS(is_release_build());
  const std::string note = read_elf("--string-dump=.note.dlopen");
  const std::size_t start = note.find("libssl.so.");
  REQUIRE(start != std::string::npos);
  const std::string soname = note.substr(start, note.find('"', start) - start);

  const TempDir dir;
  std::string cause;
  SUBCASE("not a library") {
    dir.write(soname, "");
    cause = "file too short";
  }
  SUBCASE("without the functions") {
    std::filesystem::copy_file(RR_EMPTY_MODULE, dir.file(soname));
    cause = "undefined symbol";
  }

  const RedisServer server;
  const auto run = [&](const std::string& url, const std::vector<std::string>& args) {
    return Launch({binary(), "-r", url}).args(args).env("LD_LIBRARY_PATH", dir.path()).run();
  };
  CHECK_EXIT(run(server.url(), {"job", "sh", "-c", "exit 5"}), exit_with(5));
  CHECK_EXIT(run(server.url(), {"--history", "job"}), exit_with(0));

  const std::string tls_url = replace_all(server.url(), "redis://", "rediss://");
  for (const ProcessResult& result :
       {run(tls_url, {"-q", "--on-error", "run", "job", "true"}), run(tls_url, {"--check"})}) {
    CHECK_EXIT(result, exit_with(78));
    CHECK(contains(result.err, "TLS needs OpenSSL"));
    CHECK(contains(result.err, cause));
    CHECK(contains(result.err, "install the package that contains " + soname));
  }
}

TEST_CASE("TLS ignores a preloaded libcrypto of another major version" *
          doctest::skip(!is_own_dynamic_build())) {
  const Certificates certificates;
  const ReservedPort port;
  const RedisServer server({.arguments = certificates.server_arguments(port.number())});

  Launch run({binary(), "-r", "rediss://127.0.0.1:" + std::to_string(port.number()), "--cacert",
              certificates.ca_certificate(), "job", "sh", "-c", "exit 5"});
  CHECK_EXIT(run.env("LD_PRELOAD", RR_OTHER_LIBCRYPTO).run(), exit_with(5));
}

/// CMake runs the compiler several times, which is slow on a busy machine.
constexpr milliseconds kConfigureTimeout{120'000};

TEST_CASE("the build does not override the caller's flags") {
  const TempDir dir;
  CHECK_EXIT(Launch({"cmake", "-S", RR_SOURCE_DIR, "-B", dir.path(), "-G", RR_GENERATOR,
                     "-DBUILD_TESTING=OFF"})
                 .env("CXXFLAGS", "-O1 -fstack-protector-all")
                 .env("CPPFLAGS", "-D_FORTIFY_SOURCE=1")
                 .run(kConfigureTimeout),
             exit_with(0));
  const std::string commands = read_file(dir.file("compile_commands.json"));
  for (const std::string flag : {" -O1", "-fstack-protector-all", "-D_FORTIFY_SOURCE=1"}) {
    CHECK_MESSAGE(contains(commands, flag), flag);
  }
  for (const std::string flag :
       {" -O2", " -O3", " -Os", "protector-strong", "-U_FORTIFY", "no-pie"}) {
    CHECK_MESSAGE(!contains(commands, flag), flag);
  }
}

TEST_CASE("the version has a suffix only if the build asks for one") {
  const TempDir dir;
  const auto version_with = [&](const std::vector<std::string>& options) {
    CHECK_EXIT(Launch({"cmake", "-S", RR_SOURCE_DIR, "-B", dir.path(), "-G", RR_GENERATOR,
                       "-DBUILD_TESTING=OFF"})
                   .args(options)
                   .env("SOURCE_DATE_EPOCH", "1700000000")
                   .run(kConfigureTimeout),
               exit_with(0));
    const std::string commands = read_file(dir.file("compile_commands.json"));
    const std::size_t start = commands.find_first_of("0123456789", commands.find("-DRR_VERSION="));
    REQUIRE(start != std::string::npos);
    return commands.substr(start, commands.find('\\', start) - start);
  };
  const std::string plain = version_with({});
  CHECK_MESSAGE(plain.find_first_not_of("0123456789.") == std::string::npos, plain);
  CHECK(version_with({"-DRR_VERSION_SUFFIX=-3"}) == plain + "-3");
}

TEST_CASE("TLS can be configured through a pipe") {
  const Certificates certificates;
  const ReservedPort reserved;
  const std::uint16_t port = reserved.number();
  RedisServer server({.arguments = certificates.server_arguments(port, "server", "no")});
  const std::string lines = "redis = rediss://127.0.0.1:" + std::to_string(port) +
                            "\\ncacert = " + certificates.ca_certificate();
  const std::string run = binary() + " --config <(printf '" + lines + "\\n') job sh -c 'exit 5'";
  CHECK_EXIT(Launch({"bash", "-c", run}).run(), exit_with(5));
}

}  // namespace
}  // namespace redlock::test
