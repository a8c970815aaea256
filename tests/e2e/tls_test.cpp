// TLS against real servers, at once and through a slow network: errors come on other ways there.
#include <doctest/doctest.h>
#include <sys/stat.h>

#include <algorithm>
#include <string>
#include <vector>

#include "support/certificates.h"
#include "support/lock_run.h"
#include "support/proxy.h"

TEST_SUITE_BEGIN("tls");

namespace redlock::test {
namespace {

/// A server with TLS beside its plain port, and a network before it.
struct Secured {
  explicit Secured(const Certificates& certificates, const std::string& name = "server",
                   const std::string& clients = "no")
      : server({.arguments = certificates.server_arguments(port, name, clients)}), network(port) {}

  std::string url() const { return "rediss://127.0.0.1:" + std::to_string(port); }
  std::string slow_url() const { return "rediss://" + network.name(); }

  const std::uint16_t port = ReservedPort().number();
  RedisServer server;
  Proxy network;
};

Ending run(const std::string& url, std::vector<std::string> options) {
  options.insert(options.begin(), {"-r", url});
  options.insert(options.end(), {"job", "true"});
  return redlock(options).run();
}

/// At once, and 30 ms away.
void check_both(Secured& secured, const std::vector<std::string>& options,
                const std::string& ending, const std::string& words) {
  secured.network.delay(milliseconds(15));
  for (const std::string& url : {secured.url(), secured.slow_url()}) {
    CAPTURE(url);
    const Ending seen = run(url, options);
    CHECK_ENDING(seen, ending);
    CHECK_MESSAGE(contains(seen.err, words), seen.err);
    CHECK(std::count(seen.err.begin(), seen.err.end(), '\n') == (words.empty() ? 0 : 1));
  }
}

TEST_CASE("the certificate's chain and name are verified, and what is wrong is said") {
  const Certificates good;
  const Certificates unknown;
  good.sign("other", "DNS:other.example,IP:10.0.0.1");
  Secured secured(good);
  Secured other(good, "other");
  check_both(secured, {"--cacert", good.authority()}, exit_with(0), "");
  check_both(secured, {"--cacert", unknown.authority()}, exit_with(77), "is not trusted");
  check_both(secured, {}, exit_with(77), "--cacert has to name its CA");
  check_both(secured, {"--insecure"}, exit_with(0), "");
  check_both(other, {"--cacert", good.authority()}, exit_with(77), "is not for 127.0.0.1");
  check_both(other, {"--cacert", good.authority(), "--sni", "other.example"}, exit_with(0), "");
  check_both(other, {"--cacert", good.authority(), "--sni", "10.0.0.1"}, exit_with(0), "");
  check_both(other, {"--cacert", good.authority(), "--sni", "else.example"}, exit_with(77),
             "is not for else.example");
}

TEST_CASE("a server that wants a certificate of ours gets it, or the missing one is named") {
  const Certificates certificates;
  const Certificates strange;
  certificates.sign("client", "DNS:client");
  strange.sign("client", "DNS:client");
  Secured secured(certificates, "server", "yes");
  const auto with = [&](const Certificates& from) {
    return std::vector<std::string>{"--cacert", certificates.authority(),
                                    "--cert",   from.file("client.crt"),
                                    "--key",    from.file("client.key")};
  };
  check_both(secured, with(certificates), exit_with(0), "");
  check_both(secured, {"--cacert", certificates.authority()}, exit_with(77),
             "it wants a certificate of ours");
}

TEST_CASE("CAs in a hashed directory, by option and as the system's") {
  const Certificates certificates;
  Secured secured(certificates);
  const TempDir directory;
  directory.write("ca.pem", read_file(certificates.authority()));
  const Ending unhashed = run(secured.url(), {"--cacertdir", directory.path()});
  CHECK_ENDING(unhashed, exit_with(78));
  CHECK(contains(unhashed.err, "openssl rehash"));
  CHECK_ENDING(Launch({"openssl", "rehash", directory.path()}).run(), exit_with(0));
  CHECK_ENDING(run(secured.url(), {"--cacertdir", directory.path()}), exit_with(0));
  const std::vector<std::string> words{"-r", secured.url(), "job", "true"};
  CHECK_ENDING(redlock(words).env("SSL_CERT_DIR", directory.path()).run(), exit_with(0));
  CHECK_ENDING(redlock(words).env("SSL_CERT_FILE", certificates.authority()).run(), exit_with(0));
  const TempDir empty;
  const std::string list = empty.path() + ":" + directory.path();
  CHECK_ENDING(redlock(words).env("SSL_CERT_DIR", list).run(), exit_with(0));
}

TEST_CASE(
    "certificates come through a pipe as well, and a system file without an end is left out") {
  const Certificates certificates;
  certificates.sign("named", "DNS:localhost");
  Secured secured(certificates, "named");
  const TempDir dir;
  const std::string pipe = dir.file("ca");
  REQUIRE(::mkfifo(pipe.c_str(), 0600) == 0);
  const std::string url = "rediss://localhost:" + std::to_string(secured.port);
  const std::string write = "(cat " + certificates.authority() + " > " + pipe + " &) ; exec \"$@\"";
  CHECK_ENDING(
      redlock({"-r", url, "--cacert", pipe, "job", "true"}).under({"sh", "-c", write, "sh"}).run(),
      exit_with(0));
  const Ending endless =
      redlock({"-r", url, "job", "true"}).env("SSL_CERT_FILE", "/dev/zero").run();
  CHECK_ENDING(endless, exit_with(77));
}

TEST_CASE("one bad certificate does not make the other servers suspect") {
  const Certificates good;
  const Certificates unknown;
  Secured first(good);
  Secured bad(unknown);
  Secured second(good);
  const Ending ending = redlock({"-r", first.url(), "-r", bad.url(), "-r", second.url(), "--cacert",
                                 good.authority(), "--check"})
                            .run();
  CHECK(ending.out.find("FAIL  reachable") == ending.out.rfind("FAIL  reachable"));
  CHECK(contains(ending.out, "is not trusted"));
}

TEST_CASE("files that cannot be used are told before anything is touched") {
  const Certificates certificates;
  certificates.sign("client", "DNS:client");
  certificates.sign("other", "DNS:other");
  const std::string url = "rediss://127.0.0.1:1";
  const std::string certificate = certificates.file("client.crt");
  struct Row {
    std::vector<std::string> options;
    int code;
    std::string words;
  };
  const std::vector<Row> rows = {
      {{"--cacert", "/no/such"}, 78, "/no/such cannot be used: No such file"},
      {{"--cacert", certificates.file("client.key")}, 78, "client.key cannot be used"},
      {{"--cacert", "/dev/zero"}, 78, "/dev/zero cannot be used: it is no file"},
      {{"--cert", "/no/such", "--key", certificate}, 78, "--cert"},
      {{"--cert", certificate, "--key", certificates.file("other.key")}, 78, "--key"},
      {{"--cert", certificate}, 64, "--cert and --key belong together"},
  };
  for (const Row& row : rows) {
    const Ending ending = run(url, row.options);
    CHECK_ENDING(ending, exit_with(row.code));
    CHECK_MESSAGE(contains(ending.err, row.words), ending.err);
  }
  const Ending plain = run("redis://127.0.0.1:1", {"--cacert", certificates.authority()});
  CHECK_ENDING(plain, exit_with(64));
  CHECK(contains(plain.err, "write rediss://"));
}

TEST_CASE(
    "TLS to a plain port, and plain text to a port for TLS: said, not waited for without end") {
  const Certificates certificates;
  Secured secured(certificates);
  const Ending encrypted = run("rediss://" + secured.server.name(),
                               {"--cacert", certificates.authority(), "--connect-timeout", "1s"});
  CHECK_ENDING(encrypted, exit_with(69));
  CHECK(contains(encrypted.err, "plain-text port?"));
  const Ending plain = run("redis" + secured.url().substr(6), {"--connect-timeout", "1s"});
  CHECK(plain.how != exit_with(0));
  CHECK_MESSAGE(contains(plain.err, "TLS"), plain.err);
}

TEST_CASE("a lease is kept by TLS over cut connections and renewed certificates") {
  const Certificates certificates;
  certificates.sign("client", "DNS:client");
  Secured secured(certificates, "server", "yes");
  const TempDir dir;
  const std::string go = dir.file("go");
  Run run = redlock({"-r", secured.url(), "--cacert", certificates.authority(), "--cert",
                     certificates.file("client.crt"), "--key", certificates.file("client.key"),
                     "--ttl", "1500ms", "job", probe(), "await", go})
                .start();
  RedisServer& server = secured.server;
  REQUIRE(wait_until([&] { return server.exists(kJobKey); }));
  for (int round = 0; round < 3; ++round) {
    certificates.sign("client", "DNS:client" + std::to_string(round));
    server.cut_clients();
    server.reset_counters();
    CHECK(wait_until([&] { return server.script_calls() > 1; }));
  }
  touch(go);
  const Ending& ending = run.wait();
  CHECK_ENDING(ending, exit_with(0));
  CHECK(ending.err == "");
  CHECK(only_records_left(server));
}

TEST_CASE("relative SSL_CERT_FILE and SSL_CERT_DIR work for a reconnect") {
  const Certificates certificates;
  Secured secured(certificates);
  const TempDir dir;
  dir.write("ca.pem", read_file(certificates.authority()));
  CHECK_ENDING(Launch({"openssl", "rehash", dir.path()}).run(), exit_with(0));
  Launch job =
      redlock({"-r", secured.url(), "--ttl", "3s", "job", probe(), "await", dir.file("go")});
  SUBCASE("file") {
    job.env("SSL_CERT_FILE", "ca.pem");
  }
  SUBCASE("directory") {
    job.env("SSL_CERT_DIR", ".");
  }
  Run run = job.cwd(dir.path()).start();
  run.reach([&] { return secured.server.script_calls() > 1; });
  secured.server.cut_clients();
  touch(dir.file("go"));
  CHECK_ENDING(run.wait(), exit_with(0));
  CHECK(run.err() == "");
  CHECK(only_records_left(secured.server));
}

TEST_CASE("an unrelated hashed certificate does not hide the system's bundle") {
  const Certificates certificates;
  const Certificates unrelated;
  const Secured secured(certificates);
  const std::string script =
      "mount -t tmpfs none /etc/ssl && mkdir /etc/ssl/certs && cp \"$1\" /etc/ssl/cert.pem && "
      "cp \"$2\" /etc/ssl/certs/01234567.0 && shift 2 && exec \"$@\"";
  CHECK_ENDING(redlock({"-r", secured.url(), "job", "true"})
                   .under({"unshare", "--mount", "--propagation", "private", "sh", "-c", script,
                           "sh", certificates.authority(), unrelated.authority()})
                   .run(),
               exit_with(0));
}

}  // namespace
}  // namespace redlock::test

TEST_SUITE_END();
