// No output of a failed command shows a secret that was passed in place of another value.
#include <doctest/doctest.h>

#include <filesystem>
#include <string>
#include <utility>
#include <vector>

#include "cli/option_table.h"
#include "support/program/lock_run.h"
#include "support/runner/test_size.h"
#include "support/servers/certificates.h"

namespace redlock::test::secrets {
namespace {

using Args = std::vector<std::string>;

/// Each secret consists of repetitions of this, so that a part of it is noticed too.
const std::string kPart = "zQ7x";
const std::string kSecret = kPart + kPart + kPart;
const std::string kBase64 = "MHcCAQEE" + kSecret + "/" + kSecret + "+" + kSecret + kSecret;
const std::string kKey = "-----BEGIN EC PRIVATE KEY-----\n" + kBase64 + "\n" + kBase64 + "\n" +
                         kBase64 + "\n-----END EC PRIVATE KEY-----\n";
const std::string kUrl = "postgres://app:" + kSecret + "@db/app";
const std::string kUrlWithoutColon = "redis://" + kSecret + "@127.0.0.1/0";

/// A server with TLS, and a client certificate.
class Site {
 public:
  Site() : server_({.arguments = server_arguments()}) {}

  /// `arguments` can override the variables that make the connection work.
  Launch launch(const Args& arguments) const {
    return redlock(arguments)
        .env("REDLOCK_RUN_REDIS", "rediss://127.0.0.1:" + std::to_string(port_.number()))
        .env("REDLOCK_RUN_CACERT", certificates_.ca_certificate())
        .env("REDLOCK_RUN_CERT", certificates_.file("both.crt"))
        .env("REDLOCK_RUN_KEY", certificates_.file("both.key"))
        .cwd(dir.path());
  }

  const TempDir dir;

 private:
  Args server_arguments() const {
    certificates_.sign("both", "IP:127.0.0.1");
    return certificates_.server_arguments(port_.number(), "both");
  }

  const Certificates certificates_;
  const ReservedPort port_;
  RedisServer server_;
};

ProcessResult run_without_leak(const Launch& launch) {
  ProcessResult result = launch.run();
  CHECK_MESSAGE(!contains(result.out + result.err, kPart), result.out, result.err);
  return result;
}

TEST_CASE("a key or a password in the value of any option is masked") {
  const Site site;
  std::string long_password;
  while (long_password.size() < 300) long_password += kPart;
  const Args values = {kKey,
                       kUrl,
                       "redis://" + kSecret + "/" + kSecret + "@host.example/0",
                       "redis://:" + long_password + "@host",
                       "redis://:" + kSecret + "/" + kSecret + "@host",
                       "host=db password=" + kSecret};

  for (const cli::Option& option : cli::all_options()) {
    // The shell prints its own errors about --password-command.
    if (option.value_name.empty() || option.key() == "password-command") continue;
    CAPTURE(option.name());
    for (const std::string& value : values) {
      run_without_leak(site.launch({"-v", option.name(), value, "job", "true"}));
      if (!is_full_size() && value != kUrl) continue;

      run_without_leak(site.launch({"--json", "-v", "job", "true"}).env(option.variable(), value));
      // The report of --check ends with the prefix, which hosts have to compare.
      if (option.key() != "prefix")
        run_without_leak(site.launch({option.name(), value, "--check"}));
    }
  }
}

TEST_CASE("the content of a file in place of its path is reported, and not shown") {
  const Site site;
  const Args contents = {kKey,
                         replace_all(kKey, "\n", "\\n"),
                         kBase64,
                         kBase64 + "\\n" + kBase64,
                         "ttl = 1m\nredis = " + kUrl,
                         "password-command = echo " + kSecret,
                         "cmVkaXMgPSByZWRpczovLzp" + kSecret + "AbG9jay1zZXJ2ZXIK",
                         "client.pem:" + kSecret};

  for (const std::string key : {"KEY", "CERT", "CACERT", "CACERTDIR", "CONFIG"}) {
    for (const std::string& content : contents) {
      const std::string variable = "REDLOCK_RUN_" + key;
      const ProcessResult result =
          run_without_leak(site.launch({"job", "true"}).env(variable, content));
      CHECK_EXIT(result, exit_with(78));
      CHECK_MESSAGE(contains(result.err, variable + ": No such file or directory; "), result.err);
      CHECK_MESSAGE(contains(result.err, "the value is not shown"), result.err);
    }
  }

  const std::string file = site.dir.write("conf", "key = " + kBase64 + "\n");
  const Launch from_file =
      site.launch({"--config", file, "job", "true"}).without_env("REDLOCK_RUN_KEY");
  CHECK(contains(run_without_leak(from_file).err, file + ":1: key: No such file"));
}

TEST_CASE("a missing configuration or certificate is named") {
  const Site site;
  for (const char* const option : {"--config", "--cacert", "--cacertdir", "--cert"}) {
    for (const std::string path : {"prod.conf", "tls/ca.pem", "/no/such"}) {
      const ProcessResult result = site.launch({option, path, "job", "true"}).run();
      CHECK_EXIT(result, exit_with(78));
      CHECK_MESSAGE(contains(result.err, path), result.err);
      CHECK_MESSAGE(contains(result.err, "No such file or directory"), result.err);
    }
  }
}

TEST_CASE("a password in place of a path is not shown, whatever it looks like") {
  const Site site;
  for (const std::string option : {"--password-file", "--sentinel-password-file", "--key"}) {
    for (const std::string& password :
         {kSecret, "/" + kSecret, "//" + kSecret, "/" + kPart + "/" + kSecret, kSecret + "/a.b",
          std::string("correct-horse")}) {
      const ProcessResult result = run_without_leak(site.launch({option, password, "job", "true"}));
      CHECK_EXIT(result, exit_with(78));
      CHECK_MESSAGE(!contains(result.err, password), result.err);
      CHECK_MESSAGE(contains(result.err, option + ": No such file or directory; "), result.err);
    }
  }
}

TEST_CASE("a URL with only a hexadecimal password in place of a path is not shown") {
  const std::string password = "3f786850e387550fdab836ed7e6dc881";
  RedisServer server;

  for (const char* option : {"--config", "--password-file"}) {
    const ProcessResult result =
        redlock(server, {option, "redis://" + password + "@host/0", "job", "true"}).run();
    CHECK_EXIT(result, exit_with(78));
    CHECK_MESSAGE(!contains(result.out + result.err, password), result.err);
  }
}

TEST_CASE("a password without a colon is masked in a misplaced URL") {
  RedisServer server;
  const std::string& url = kUrlWithoutColon;
  const std::pair<Args, int> rows[] = {{{"--check", url}, 64},
                                       {{"--status", "job", url}, 64},
                                       {{"job", url, "true"}, 127},
                                       {{"--ttl", url, "job", "true"}, 64}};

  for (const auto& [arguments, status] : rows) {
    const ProcessResult result = run_without_leak(redlock(server, arguments));
    CHECK_EXIT(result, exit_with(status));
    CHECK_MESSAGE(contains(result.err, "redis://***@127.0.0.1/0"), result.err);
  }
}

TEST_CASE("a password without a colon is masked in a stored note") {
  RedisServer server;
  const ProcessResult result = run_without_leak(
      redlock(server, {"--note", kUrlWithoutColon, "job", binary(), "-r", server.url(), "--list"}));
  CHECK_MESSAGE(contains(result.out, "redis://***@127.0.0.1/0"), result.out);
}

TEST_CASE("a user name in a URL is used to log in, reaches COMMAND, and causes no warning") {
  RedisServer server({.password = "admin"});
  REQUIRE(server.command({"ACL", "SETUSER", "app", "on", ">pw", "~*", "&*", "+@all"}).text == "OK");

  const ProcessResult result = redlock({"--once-for", "redis://app@db", "job", "printenv",
                                        "REDLOCK_RUN_REDIS", "REDLOCK_OCCURRENCE"})
                                   .env("REDLOCK_RUN_REDIS", server.url("app"))
                                   .env("REDLOCK_RUN_PASSWORD", "pw")
                                   .run();
  CHECK_EXIT(result, exit_with(0));
  CHECK(result.out == server.url("app") + "\nredis://app@db\n");
  CHECK_MESSAGE(!contains(result.err, "contains a secret"), result.err);
}

TEST_CASE("a wrong path is shown if it begins with a directory, and any existing file works") {
  const Site site;
  std::filesystem::create_directory(site.dir.file("Secrets"));
  std::filesystem::create_symlink("gone", site.dir.file("dangling"));
  for (const std::string key : {"key", "cert", "cacert", "config", "password-file"}) {
    const std::string variable = cli::find_option("--" + key)->variable();
    for (const std::string path :
         {"/etc/Redis7/no-such-file", "Secrets/redis.txt", "./missing", "dangling"}) {
      CHECK_MESSAGE(contains(site.launch({"--" + key, path, "job", "true"}).run().err, path), key);
      CHECK_MESSAGE(contains(site.launch({"job", "true"}).env(variable, path).run().err, path),
                    key);
    }
  }

  site.dir.write("env=prod", "ttl = 1m\n");
  CHECK_EXIT(site.launch({"--config", "env=prod", "job", "true"}).run(), exit_with(0));
}

TEST_CASE("a TLS variable that no server needs is ignored, whatever its value") {
  RedisServer server;
  const Launch job = redlock(server, {"job", "true"}).env("REDLOCK_RUN_CACERT", kKey);
  CHECK_EXIT(job.run(), exit_with(0));
}

TEST_CASE("a note with a URL and a mail address is stored unchanged") {
  RedisServer server;
  const std::string note = "url=http://ci.example:8080,ref=heads/main,by=ann@example.com";
  const ProcessResult result =
      redlock(server, {"--note", note, "job", binary(), "-r", server.url(), "--list"}).run();
  CHECK_MESSAGE(contains(result.out, note), result.out);
}

}  // namespace
}  // namespace redlock::test::secrets
