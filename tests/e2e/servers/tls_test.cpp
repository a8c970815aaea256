// TLS against real servers, directly and through a slow network, where errors surface later.
#include <doctest/doctest.h>
#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <string>
#include <vector>

#include "support/network/proxy.h"
#include "support/processes/strace.h"
#include "support/program/lock_run.h"
#include "support/runner/requirements.h"
#include "support/servers/certificates.h"

namespace redlock::test {
namespace {

using std::string_literals::operator""s;

/// A server with a TLS port behind a proxy, and a plain port for the test.
struct TlsServer {
  explicit TlsServer(const Certificates& certificates, const std::string& name = "server",
                     const std::string& clients = "no")
      : server({.arguments = certificates.server_arguments(port, name, clients)}), network(port) {}

  std::string url() const { return "rediss://127.0.0.1:" + std::to_string(port); }
  std::string slow_url() const { return "rediss://" + network.name(); }

  const ReservedPort reserved;
  const std::uint16_t port = reserved.number();
  RedisServer server;
  Proxy network;
};

ProcessResult run(const std::string& url, std::vector<std::string> options) {
  options.insert(options.begin(), {"-r", url});
  options.insert(options.end(), {"job", "true"});
  return redlock(options).run();
}

/// Runs directly and with a round trip of 30 ms.
void check_both(TlsServer& tls, const std::vector<std::string>& options, const std::string& result,
                const std::string& message) {
  tls.network.delay(milliseconds(15));
  for (const std::string& url : {tls.url(), tls.slow_url()}) {
    CAPTURE(url);
    const ProcessResult seen = run(url, options);
    CHECK_EXIT(seen, result);
    CHECK_MESSAGE(contains(seen.err, message), seen.err);
    CHECK(std::count(seen.err.begin(), seen.err.end(), '\n') == (message.empty() ? 0 : 1));
  }
}

/// Returns the path of a new RSA key. All keys of `certificates` are for ECDSA.
std::string rsa_key(const Certificates& certificates) {
  const std::string path = certificates.file("rsa.key");
  CHECK_EXIT(Launch({"openssl", "genrsa", "-out", path, "2048"}).run(), exit_with(0));
  return path;
}

TEST_CASE("the certificate's chain and name are verified, and the error names the cause") {
  const Certificates good;
  const Certificates unknown;
  good.sign("other", "DNS:other.example,IP:10.0.0.1");
  TlsServer tls(good);
  TlsServer other(good, "other");
  check_both(tls, {"--cacert", good.ca_certificate()}, exit_with(0), "");
  check_both(tls, {"--cacert", unknown.ca_certificate()}, exit_with(77), "is not trusted");
  check_both(tls, {}, exit_with(77), "specify its CA with --cacert");
  check_both(tls, {"--insecure"}, exit_with(0), "");
  check_both(other, {"--cacert", good.ca_certificate()}, exit_with(77),
             "is not valid for 127.0.0.1");
  check_both(other, {"--cacert", good.ca_certificate(), "--sni", "other.example"}, exit_with(0),
             "");
  check_both(other, {"--cacert", good.ca_certificate(), "--sni", "10.0.0.1"}, exit_with(0), "");
  check_both(other, {"--cacert", good.ca_certificate(), "--sni", "else.example"}, exit_with(77),
             "is not valid for else.example");
}

TEST_CASE("the error distinguishes an expired CA from an expired server certificate") {
  const Certificates certificates;
  const auto sign_until_now = [&](const std::vector<std::string>& arguments) {
    const Launch openssl = Launch({"openssl", "x509", "-days", "0"}).cwd(certificates.file(""));
    CHECK_EXIT(Launch(openssl).args(arguments).run(), exit_with(0));
  };
  const auto reports = [](const TlsServer& tls, const std::string& ca, const std::string& text) {
    return wait_until([&] { return contains(run(tls.url(), {"--cacert", ca}).err, text); });
  };
  sign_until_now({"-in", "ca.crt", "-key", "ca.key", "-out", "old-ca.crt"});
  CHECK(reports(TlsServer(certificates), certificates.file("old-ca.crt"),
                "not trusted: its CA certificate has expired"));
  sign_until_now(
      {"-req", "-in", "server.csr", "-CA", "ca.crt", "-CAkey", "ca.key", "-out", "server.crt"});
  CHECK(reports(TlsServer(certificates), certificates.ca_certificate(),
                "not trusted: certificate has expired"));
}

TEST_CASE("a client certificate is sent, and a missing one is reported") {
  const Certificates certificates;
  certificates.sign("client", "DNS:client");
  TlsServer tls(certificates, "server", "yes");
  const auto with = [&](const Certificates& from) {
    return std::vector<std::string>{"--cacert", certificates.ca_certificate(),
                                    "--cert",   from.file("client.crt"),
                                    "--key",    from.file("client.key")};
  };
  check_both(tls, with(certificates), exit_with(0), "");
  check_both(tls, {"--cacert", certificates.ca_certificate()}, exit_with(77),
             "requires a client certificate");
}

TEST_CASE("CAs are found through --cacertdir, SSL_CERT_DIR and SSL_CERT_FILE") {
  const Certificates certificates;
  TlsServer tls(certificates);
  const TempDir directory;
  directory.write("ca.pem", read_file(certificates.ca_certificate()));
  const ProcessResult unhashed = run(tls.url(), {"--cacertdir", directory.path()});
  CHECK_EXIT(unhashed, exit_with(78));
  CHECK(contains(unhashed.err, "openssl rehash"));
  CHECK_EXIT(Launch({"openssl", "rehash", directory.path()}).run(), exit_with(0));
  CHECK_EXIT(run(tls.url(), {"--cacertdir", directory.path()}), exit_with(0));
  const std::vector<std::string> arguments{"-r", tls.url(), "job", "true"};
  CHECK_EXIT(redlock(arguments).env("SSL_CERT_DIR", directory.path()).run(), exit_with(0));
  CHECK_EXIT(redlock(arguments).env("SSL_CERT_FILE", certificates.ca_certificate()).run(),
             exit_with(0));
  const TempDir empty;
  const std::string list = empty.path() + ":" + directory.path();
  CHECK_EXIT(redlock(arguments).env("SSL_CERT_DIR", list).run(), exit_with(0));
}

TEST_CASE("--cacert may be a pipe, and an endless SSL_CERT_FILE is ignored") {
  const Certificates certificates;
  certificates.sign("named", "DNS:localhost");
  TlsServer tls(certificates, "named");
  const TempDir dir;
  const std::string pipe = dir.file("ca");
  REQUIRE(::mkfifo(pipe.c_str(), 0600) == 0);
  const std::string url = "rediss://localhost:" + std::to_string(tls.port);
  const std::string write =
      "(cat " + certificates.ca_certificate() + " > " + pipe + " &) ; exec \"$@\"";
  CHECK_EXIT(
      redlock({"-r", url, "--cacert", pipe, "job", "true"}).under({"sh", "-c", write, "sh"}).run(),
      exit_with(0));
  const ProcessResult endless =
      redlock({"-r", url, "job", "true"}).env("SSL_CERT_FILE", "/dev/zero").run();
  CHECK_EXIT(endless, exit_with(77));
}

TEST_CASE("one bad certificate does not affect the other servers") {
  const Certificates good;
  const Certificates unknown;
  TlsServer first(good);
  TlsServer bad(unknown);
  TlsServer second(good);
  const ProcessResult result = redlock({"-r", first.url(), "-r", bad.url(), "-r", second.url(),
                                        "--cacert", good.ca_certificate(), "--check"})
                                   .run();
  CHECK(result.out.find("FAIL  reachable") == result.out.rfind("FAIL  reachable"));
  CHECK(contains(result.out, "is not trusted"));
}

TEST_CASE("unusable files are reported before connecting") {
  const Certificates certificates;
  certificates.sign("client", "DNS:client");
  certificates.sign("other", "DNS:other");
  const std::string url = "rediss://127.0.0.1:1";
  const std::string certificate = certificates.file("client.crt");
  const std::string der = certificates.file("ca.der");
  CHECK_EXIT(Launch({"openssl", "x509", "-outform", "DER", "-out", der})
                 .stdin_text(read_file(certificates.ca_certificate()))
                 .run(),
             exit_with(0));
  struct Row {
    std::vector<std::string> options;
    int code;
    std::string message;
  };
  const std::vector<Row> rows = {
      {{"--cacert", "/etc/no/such"}, 78, "/etc/no/such cannot be used: No such file"},
      {{"--cacert", certificates.file("client.key")}, 78, "client.key cannot be used"},
      {{"--cacert", "/dev/zero"}, 78, "/dev/zero cannot be used: not a regular file or pipe"},
      {{"--cacertdir", "/etc/no/such"}, 78, "/no/such cannot be used: No such file or directory\n"},
      {{"--cert", "/etc/no/such", "--key", certificate}, 78, "--cert"},
      {{"--cert", certificate, "--key", "/etc/no/such"}, 78, "No such file or directory\n"},
      {{"--cert", certificate, "--key", certificates.file("other.key")}, 78, "match --cert"},
      {{"--cert", certificate, "--key", rsa_key(certificates)}, 78, "match --cert"},
      {{"--cacert", der}, 78, "must be in PEM format"},
      {{"--cert", der, "--key", certificates.file("client.key")}, 78, "must be in PEM format"},
      {{"--cert", certificate, "--key", der}, 78, "must be in PEM format"},
      {{"--cert", certificate}, 64, "--cert and --key must be used together"},
  };
  for (const Row& row : rows) {
    const ProcessResult result = run(url, row.options);
    CHECK_EXIT(result, exit_with(row.code));
    CHECK_MESSAGE(contains(result.err, row.message), result.err);
  }

  // The conversion that the message advises.
  const std::string advice = run(url, {"--cacert", der}).err;
  const std::string command = replace_all(advice.substr(advice.find("openssl ")), "FILE", der);
  CHECK_EXIT(Launch({"sh", "-c", command}).run(), exit_with(0));
  CHECK(read_file(der + ".pem") == read_file(certificates.ca_certificate()));

  const ProcessResult plain =
      run("redis://127.0.0.1:1", {"--cacert", certificates.ca_certificate()});
  CHECK_EXIT(plain, exit_with(64));
  CHECK(contains(plain.err, "begins with rediss"));
}

TEST_CASE("a scheme that does not match the port fails with a hint") {
  const Certificates certificates;
  TlsServer tls(certificates);
  const ProcessResult encrypted =
      run("rediss://" + tls.server.name(),
          {"--cacert", certificates.ca_certificate(), "--connect-timeout", "1s"});
  CHECK_EXIT(encrypted, exit_with(69));
  CHECK(contains(encrypted.err, "change rediss to redis"));
  const ProcessResult plain = run("redis" + tls.url().substr(6), {"--connect-timeout", "1s"});
  CHECK(plain.termination != exit_with(0));
  CHECK_MESSAGE(contains(plain.err, "TLS"), plain.err);
}

TEST_CASE("TLS 1.2 is required even if the system's configuration allows older versions") {
  const TempDir dir;
  // OpenSSL 3 supports the older versions only at security level 0.
  const std::string permissive = dir.write("openssl.cnf", R"(
openssl_conf = init
[init]
ssl_conf = ssl
[ssl]
system_default = defaults
[defaults]
MinProtocol = TLSv1
CipherString = DEFAULT:@SECLEVEL=0
)");
  const std::vector<std::string> env{"env", "OPENSSL_CONF=" + permissive};

  const Certificates certificates;
  const std::string ca = certificates.ca_certificate();
  const ReservedPort port;
  RedisServer server(
      {.arguments = certificates.server_arguments(port.number(), "server", "no"), .under = env});
  const std::string url = "rediss://127.0.0.1:" + std::to_string(port.number());

  const auto start_with = [&](const std::string& version) {
    REQUIRE(server.command({"CONFIG", "SET", "tls-protocols", version}).text == "OK");
    // A client without a minimum of its own shows that the version works.
    const ProcessResult control =
        Launch({"redis-cli", "-u", url, "--cacert", ca, "PING"}).under(env).run();
    REQUIRE_MESSAGE(control.out == "PONG\n", version, ": ", control.err);

    return redlock({"-vv", "-r", url, "--cacert", ca, "job", "true"}).under(env).start();
  };

  CHECK_EXIT(start_with("TLSv1.2").wait(), exit_with(0));

  // The run would retry until --connect-timeout, so wait only for its first failure.
  Run refused = start_with("TLSv1.1");
  REQUIRE(wait_until([&] { return refused.ended() || contains(refused.err(), "TLS failed"); }));
  CHECK_MESSAGE(contains(refused.err(), "alert protocol version"), refused.err());
}

TEST_CASE("a lease survives reconnects and certificate renewals") {
  const Certificates certificates;
  certificates.sign("client", "DNS:client");
  TlsServer tls(certificates, "server", "yes");
  const TempDir dir;
  const std::string go = dir.file("go");
  Run run = redlock({"-r", tls.url(), "--cacert", certificates.ca_certificate(), "--cert",
                     certificates.file("client.crt"), "--key", certificates.file("client.key"),
                     "--ttl", "1500ms", "job", probe(), "await", go})
                .start();
  RedisServer& server = tls.server;
  REQUIRE(wait_until([&] { return server.exists(kJobKey); }));
  for (int round = 0; round < 3; ++round) {
    certificates.sign("client", "DNS:client" + std::to_string(round));
    server.disconnect_clients();
    server.reset_counters();
    CHECK(wait_until([&] { return server.script_calls() > 1; }));
  }
  touch(go);
  const ProcessResult& result = run.wait();
  CHECK_EXIT(result, exit_with(0));
  CHECK(result.err == "");
  CHECK(only_records_left(server));
}

TEST_CASE("relative SSL_CERT_FILE and SSL_CERT_DIR work for a reconnect") {
  const Certificates certificates;
  TlsServer tls(certificates);
  const TempDir dir;
  dir.write("ca.pem", read_file(certificates.ca_certificate()));
  CHECK_EXIT(Launch({"openssl", "rehash", dir.path()}).run(), exit_with(0));
  Launch job = redlock({"-r", tls.url(), "--ttl", "3s", "job", probe(), "await", dir.file("go")});
  SUBCASE("file") {
    job.env("SSL_CERT_FILE", "ca.pem");
  }
  SUBCASE("directory") {
    job.env("SSL_CERT_DIR", ".");
  }
  Run run = job.cwd(dir.path()).start();
  run.run_until([&] { return tls.server.script_calls() > 1; });
  tls.server.disconnect_clients();
  touch(dir.file("go"));
  CHECK_EXIT(run.wait(), exit_with(0));
  CHECK(run.err() == "");
  CHECK(only_records_left(tls.server));
}

TEST_CASE("an unrelated hashed certificate does not hide the system's bundle") {
  SKIP_UNLESS(is_privileged());
  const Certificates certificates;
  const Certificates unrelated;
  const TlsServer tls(certificates);
  const std::string script =
      "mount -t tmpfs none /etc/ssl && mkdir /etc/ssl/certs && cp \"$1\" /etc/ssl/cert.pem && "
      "cp \"$2\" /etc/ssl/certs/01234567.0 && shift 2 && exec \"$@\"";
  CHECK_EXIT(redlock({"-r", tls.url(), "job", "true"})
                 .under({"unshare", "--mount", "--propagation", "private", "sh", "-c", script, "sh",
                         certificates.ca_certificate(), unrelated.ca_certificate()})
                 .run(),
             exit_with(0));
}

/// Runs `job`, which must succeed, and counts how often it opens `file`.
long count_opens(const Launch& job, const std::string& file) {
  const TempDir dir;
  const std::string log = dir.file("strace");
  CHECK_EXIT(under_strace(job, log, {"-e", "trace=openat"}).run(), exit_with(0));
  return std::ranges::count_if(read_strace(log),
                               [&](const TracedCall& call) { return contains(call.text, file); });
}

TEST_CASE("CA certificates are read once, and the bundle only if the directory is not enough") {
  SKIP_UNLESS(can_inspect_runner());
  const Certificates certificates;
  const Certificates unrelated;
  const TlsServer first(certificates);
  const TlsServer second(certificates);
  const TlsServer third(certificates);
  Launch job = redlock({"-r", first.url(), "-r", second.url(), "-r", third.url(), "--min-uptime",
                        "0", "job", "true"});
  const std::string bundle = certificates.ca_certificate();
  const TempDir dir;
  const auto use_directory = [&](const Certificates& content) {
    dir.write("ca.pem", read_file(content.ca_certificate()));
    CHECK_EXIT(Launch({"openssl", "rehash", dir.path()}).run(), exit_with(0));
    job.env("SSL_CERT_FILE", bundle).env("SSL_CERT_DIR", dir.path());
  };
  SUBCASE("--cacert") {
    CHECK(count_opens(job.env("REDLOCK_RUN_CACERT", bundle), bundle) == 1);
  }
  SUBCASE("the directory has the CA") {
    use_directory(certificates);
    CHECK(count_opens(job, bundle) == 0);
  }
  SUBCASE("the directory has another CA with the same subject") {
    use_directory(unrelated);
    CHECK(count_opens(job, bundle) == 1);
  }
}

TEST_CASE("a reconnect uses replaced certificates, or the previous ones if the files are invalid") {
  const Certificates before;
  const Certificates after;
  TlsServer tls(before, "server", "yes");
  const TempDir cas;
  const TempDir dir;
  const auto install = [&](const Certificates& from) {
    cas.write("ca.pem", read_file(from.ca_certificate()));
    dir.write("crt", read_file(from.file("server.crt")));
    dir.write("key", read_file(from.file("server.key")));
  };
  install(before);
  const std::string other_type = read_file(rsa_key(before));
  CHECK_EXIT(Launch({"openssl", "rehash", cas.path()}).run(), exit_with(0));
  Launch job = redlock({"-r", tls.url(), "--cert", dir.file("crt"), "--key", dir.file("key"),
                        "--ttl", "3s", "job", probe(), "await", dir.file("go")});
  SUBCASE("file") {
    job.env("REDLOCK_RUN_CACERT", cas.file("ca.pem"));
  }
  SUBCASE("directory") {
    job.env("REDLOCK_RUN_CACERTDIR", cas.path());
  }
  Run run = job.start();
  run.run_until([&] { return tls.server.script_calls() > 1; });
  const auto reconnect = [&] {
    tls.server.disconnect_clients();
    tls.server.reset_counters();
    run.run_until([&] { return tls.server.script_calls() > 0; });
  };
  dir.write("key", other_type);
  reconnect();
  std::filesystem::rename(cas.path(), dir.file("moved"));
  dir.write("crt", "");
  reconnect();
  std::filesystem::rename(dir.file("moved"), cas.path());
  install(after);
  tls.server.command({"CONFIG", "SET", "tls-ca-cert-file", after.ca_certificate(), "tls-cert-file",
                      after.file("server.crt"), "tls-key-file", after.file("server.key")});
  reconnect();
  // A CA that was replaced is no longer trusted.
  cas.write("ca.pem", read_file(before.ca_certificate()));
  tls.server.disconnect_clients();
  CHECK_EXIT(run.wait(), exit_with(122));
  CHECK(contains(run.err(), "is not trusted"));
}

TEST_CASE("a server certificate that is restricted to client authentication is rejected") {
  const Certificates certificates;
  certificates.sign("client", "IP:127.0.0.1\nextendedKeyUsage=clientAuth");
  TlsServer tls(certificates, "client");
  check_both(tls, {"--cacert", certificates.ca_certificate()}, exit_with(77),
             "certificate purpose");
}

TEST_CASE("a CA that --cacert rejects is not trusted through --cacertdir") {
  const Certificates certificates;
  const TlsServer tls(certificates);
  const TempDir dir;
  dir.write("ca.pem", read_file(certificates.ca_certificate()));
  const std::string script =
      "openssl rehash . && openssl x509 -in ca.pem -addreject serverAuth -trustout > rejected";
  CHECK_EXIT(Launch({"sh", "-c", script}).cwd(dir.path()).run(), exit_with(0));
  CHECK_EXIT(run(tls.url(), {"--cacertdir", dir.path(), "--cacert", dir.file("rejected")}),
             exit_with(77));
}

TEST_CASE("a port that stays silent after a plain request gets the hint about rediss") {
  RedisServer server;
  server.pause();
  const std::vector<std::string> actions[] = {
      {"--connect-timeout", "2s", "job", "true"},
      // These three runs end before the connection times out.
      {"-w", "1s", "job", "true"},
      {"-w", "2s", "job", "true"},
      {"--connect-timeout", "500ms", "--node-timeout", "200ms", "job", "true"},
      // This wait ends just as the connection times out, and the next one is opened.
      {"-w", "1s", "--connect-timeout", "3s", "job", "true"},
      {"--connect-timeout", "1s", "--status", "job"},
      {"--connect-timeout", "1s", "--check"}};
  for (const std::string& url : {server.url(), server.url(":password")}) {
    for (const std::vector<std::string>& action : actions) {
      CAPTURE(url);
      CAPTURE(action);
      const ProcessResult result = redlock({"-r", url, "--json"}).args(action).run();
      CHECK_EXIT(result, exit_with(69));
      CHECK_MESSAGE(contains(result.out + result.err, "change redis to rediss"), result.out,
                    result.err);
    }
  }
}

TEST_CASE("a server that hangs while others of the quorum reply gets no hint about its scheme") {
  const Certificates certificates;
  std::array<TlsServer, 3> servers{TlsServer(certificates), TlsServer(certificates),
                                   TlsServer(certificates)};
  servers[0].server.pause();
  servers[1].server.pause();

  for (const bool uses_tls : {false, true}) {
    CAPTURE(uses_tls);
    std::vector<std::string> options{"--connect-timeout", "1s", "--min-uptime", "0"};
    if (uses_tls) options.append_range(std::array{"--cacert"s, certificates.ca_certificate()});
    for (const TlsServer& tls : servers)
      options.append_range(std::array{"-r"s, uses_tls ? tls.url() : tls.server.url()});

    for (const Launch& launch :
         {redlock(options).args({"job", "true"}), redlock(options).args({"--status", "job"})}) {
      const ProcessResult result = launch.run();
      CHECK_EXIT(result, exit_with(69));
      CHECK_MESSAGE(contains(result.out + result.err, "no reply"), result.out, result.err);
      CHECK_MESSAGE(!contains(result.out + result.err, " in the URL"), result.out, result.err);
    }
  }
}

}  // namespace
}  // namespace redlock::test
