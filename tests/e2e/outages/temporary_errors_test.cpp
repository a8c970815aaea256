// Errors that look like a refusal but can be temporary are retried, and keep their status if they
// last.
#include <doctest/doctest.h>

#include <atomic>
#include <string>
#include <vector>

#include "e2e/once_job.h"
#include "support/network/proxy.h"
#include "support/servers/certificates.h"
#include "support/servers/fake_redis.h"

namespace redlock::test::temporary_error {
namespace {

using Args = std::vector<std::string>;

constexpr const char* kUnknownError = "ERR service is not available";

/// Answers `command` with `error` until recover() is called, and grants every other request.
class FailingService {
 public:
  FailingService(const std::string& command, const std::string& error)
      : server_([this, command, error](const FakeRedis::Command& request) -> FakeResponse {
          if (request.front() == command && is_failing_) return {resp::error(error)};
          if (request.front() != "EVAL") return {resp::ok()};
          const bool is_first = ++scripts_ == 1;
          return {is_first ? resp::array({resp::integer(1), resp::bulk("1"), resp::bulk("")})
                           : resp::array({resp::integer(1)})};
        }) {}

  std::string url() const { return server_.url(":secret", "/1"); }
  std::string sentinel_url() const {
    return "redis+sentinel://127.0.0.1:" + std::to_string(server_.port()) + "/locks";
  }
  std::size_t connections() const { return server_.connections(); }
  void recover() { is_failing_ = false; }

 private:
  std::atomic<bool> is_failing_ = true;
  int scripts_ = 0;
  FakeRedis server_;
};

TEST_CASE("a run outlasts an unknown error from AUTH or SELECT, even without any option") {
  for (const char* command : {"AUTH", "SELECT"}) {
    CAPTURE(command);
    FailingService service(command, kUnknownError);
    const OnceJob job({"-r", service.url()});
    Run run = job.launch({"-q"}).start();
    run.run_until([&] { return service.connections() > 0; });
    sleep_for(milliseconds(2000));
    service.recover();
    CHECK_EXIT(run.wait(), exit_with(0));
    CHECK(run.err() == "");
    CHECK(job.starts() == ";");
  }
}

TEST_CASE("an unknown error that lasts keeps its exit status") {
  const FailingService auth("AUTH", kUnknownError);
  const FailingService other_auth("AUTH", kUnknownError);
  const FailingService select("SELECT", kUnknownError);
  const ReservedPort down;
  const std::string down_url = "redis://127.0.0.1:" + std::to_string(down.number());
  const std::pair<Args, int> rows[] = {
      {{"-r", auth.url()}, 77},
      {{"-r", auth.url(), "-w", "1"}, 77},
      {{"-r", auth.sentinel_url()}, 77},
      {{"-r", down_url, "-r", auth.url(), "-r", other_auth.url()}, 77},
      {{"-r", down_url, "-r", auth.url(), "-r", select.url()}, 69},
      {{"-r", select.url()}, 78}};
  for (const auto& [options, status] : rows) {
    const ProcessResult result = OnceJob(options)
                                     .launch({"-q", "--connect-timeout", "1"})
                                     .env("REDLOCK_RUN_SENTINEL_PASSWORD", "secret")
                                     .run();
    CHECK_EXIT(result, exit_with(status));
    CHECK(contains(result.err, kUnknownError));
    CHECK(contains(result.err, "gave up after "));
    CHECK(result.elapsed >= milliseconds(900));
  }
}

TEST_CASE("a run waits for the service that verifies the credentials for Envoy") {
  FailingService service("AUTH", "ERR external authentication failed");
  const OnceJob job({"-r", service.url()});
  Run run = job.launch({"-q"}).start();
  run.run_until([&] { return service.connections() > 1; });
  service.recover();
  CHECK_EXIT(run.wait(), exit_with(0));
  CHECK(run.err() == "");
}

TEST_CASE("a known error about the credentials is not retried") {
  const FailingService service("AUTH", "ERR Invalid password");
  CHECK_EXIT(OnceJob({"-r", service.url()}).launch({"-w", "inf"}).run(), exit_with(77));
  CHECK(service.connections() == 1);
}

/// A server with a TLS port, and a plain port for the test. `clients` is tls-auth-clients.
struct TlsPort {
  explicit TlsPort(const std::string& clients)
      : server({.arguments = certificates.server_arguments(port, "server", clients)}) {}

  Args options(std::uint16_t via) const {
    return {"-r", "rediss://127.0.0.1:" + std::to_string(via), "--cacert",
            certificates.ca_certificate()};
  }

  const Certificates certificates;
  const ReservedPort reserved;
  const std::uint16_t port = reserved.number();
  RedisServer server;
};

TEST_CASE("a TLS server that only requests a client certificate may close the connection") {
  TlsPort tls("optional");
  const OnceJob job(tls.options(tls.port));
  // A paused server completes the handshake, but does not reply to a script.
  REQUIRE(tls.server.command({"CLIENT", "PAUSE", "600000", "WRITE"}).text == "OK");
  const auto close_blocked_connection = [&tls] {
    const bool is_blocked = tls.server.info("clients", "blocked_clients") != "0";
    if (is_blocked) tls.server.disconnect_clients();
    return is_blocked;
  };

  Run lasting = job.launch({"-q", "--connect-timeout", "2"}).start();
  REQUIRE(wait_until([&] {
    close_blocked_connection();
    return lasting.ended();
  }));
  CHECK_EXIT(lasting.wait(), exit_with(77));
  CHECK(contains(lasting.err(), "either it is unavailable, or it requires a client certificate"));

  REQUIRE(wait_until([&] { return !close_blocked_connection(); }));
  Run run = job.launch({"-q"}).start();
  run.run_until(close_blocked_connection);
  tls.server.command({"CLIENT", "UNPAUSE"});
  CHECK_EXIT(run.wait(), exit_with(0));
  CHECK(run.err() == "");
}

TEST_CASE("a TLS alert about a missing client certificate ends even an unlimited wait") {
  TlsPort tls("yes");
  for (const char* version : {"TLSv1.3", "TLSv1.2"}) {
    REQUIRE(tls.server.command({"CONFIG", "SET", "tls-protocols", version}).text == "OK");
    const ProcessResult result = OnceJob(tls.options(tls.port)).launch({"-w", "inf"}).run();
    CHECK_EXIT(result, exit_with(77));
    CHECK(contains(result.err, "the server requires a client certificate"));
  }
}

TEST_CASE("a connection that is closed during the TLS handshake has one message") {
  TlsPort tls("no");
  Proxy proxy(tls.port);
  proxy.refuse();
  REQUIRE(tls.server.command({"CONFIG", "SET", "maxclients", "1"}).text == "OK");
  for (const std::uint16_t port : {tls.port, proxy.port()}) {
    const OnceJob job(tls.options(port));
    for (const ProcessResult& result :
         {job.launch({"--connect-timeout", "1"}).run(), job.manage({"--status"})}) {
      CHECK_EXIT(result, exit_with(69));
      const std::string text = result.out + result.err;
      // A reset can also arrive before the connection counts as established.
      if (port == proxy.port() && contains(text, "connection reset by peer")) continue;
      CHECK_MESSAGE(contains(text, "closed the connection during the TLS handshake"), text);
    }
  }
}

}  // namespace
}  // namespace redlock::test::temporary_error
