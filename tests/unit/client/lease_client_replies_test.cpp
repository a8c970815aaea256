// Checks the outcome of each kind of request for raw replies from a fake server.
#include <doctest/doctest.h>

#include <limits>
#include <string>
#include <vector>

#include "redis/errors.h"
#include "redis/reply.h"
#include "store/lease_replies.h"
#include "support/drivers/node_driver.h"
#include "support/servers/fake_redis.h"

namespace redlock::test {
namespace {

using core::Outcome;
using core::ReplyCode;
using core::RequestKind;

constexpr RequestKind kKinds[] = {RequestKind::acquire, RequestKind::heal, RequestKind::renew,
                                  RequestKind::release};

/// One request to a server that replies `bytes` to EVAL and `role` to ROLE.
struct Exchange {
  Outcome outcome;
  std::size_t commands = 0;
  bool connection_kept = false;
};

Exchange exchange_with(RequestKind kind, const std::string& bytes,
                       const std::string& role = resp::array({resp::bulk("master")})) {
  FakeRedis server([&](const FakeRedis::Command& command) {
    return FakeResponse{command.front() == "ROLE" ? role : bytes};
  });
  NodeDriver driver(server.url());
  Exchange result;
  result.outcome = driver.outcome(driver.send(kind));
  result.commands = server.commands().size();
  driver.outcome(driver.send(kind));
  result.connection_kept = server.connections() == 1;
  return result;
}

TEST_CASE("a negative uptime is below the minimum and is reported as a clock change") {
  for (const std::int64_t uptime :
       {std::int64_t{-7199}, std::numeric_limits<std::int64_t>::min()}) {
    const redis::Reply below_min_uptime{
        .kind = redis::Reply::Kind::array,
        .elements = {{.kind = redis::Reply::Kind::integer, .integer = -5},
                     {.kind = redis::Reply::Kind::integer, .integer = uptime}}};
    const Outcome outcome =
        store::parse_reply(core::RequestKind::acquire, below_min_uptime).outcome;
    CHECK(outcome.reply_code == ReplyCode::below_min_uptime);
    CHECK(outcome.reason.contains("the server's clock was set back"));
  }
}

struct ErrorRow {
  std::string text;
  ReplyCode reply_code;
  bool kept = true;        ///< the connection is used for the next request
  std::string expected{};  ///< a substring of the reason; defaults to `text`
};

const std::vector<ErrorRow> kErrors = {
    {"LOADING Redis is loading the dataset in memory", ReplyCode::failed},
    {"BUSY Redis is busy running a script. You can only call SCRIPT KILL.", ReplyCode::failed},
    {"MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'.",
     ReplyCode::failed},
    {"CLUSTERDOWN The cluster is down", ReplyCode::failed},
    {"TRYAGAIN Multiple keys request during rehashing of slot", ReplyCode::failed},
    {"NOREPLICAS Not enough good replicas to write.", ReplyCode::failed},
    {"ERR Out of memory", ReplyCode::failed, true, "maxmemory"},
    {"MISCONF Redis is configured to save RDB snapshots", ReplyCode::failed},
    {"OOM command not allowed when used memory > 'maxmemory'.", ReplyCode::failed},
    {"NOSCRIPT No matching script. Please use EVAL.", ReplyCode::failed},
    {"ERR max number of clients reached", ReplyCode::failed, false},
    {"ERR something new", ReplyCode::failed},
    {"ERR Script attempted to execute a write command while the cluster is down and readonly",
     ReplyCode::failed},
    {"ERR Protocol error: unauthenticated multibulk length", ReplyCode::refused, false,
     "the server requires a password"},
    {"ERR Unknown command called from script", ReplyCode::refused},
    {"READONLY You can't write against a read only replica.", ReplyCode::failed, false,
     "replica. (unless a failover is in progress, use the address of its master)"},
    {"ERR READONLY you can't write against a read only instance", ReplyCode::failed, false,
     "master"},
    {"REDIRECT 10.0.0.2:6379", ReplyCode::failed, false},
    {"MOVED 3999 127.0.0.1:6381", ReplyCode::misconfigured, true, "Redis Cluster"},
    {"ASK 3999 127.0.0.1:6381", ReplyCode::misconfigured, true, "Redis Cluster"},
    {"CROSSSLOT Keys in request don't hash to the same slot", ReplyCode::misconfigured, true,
     "Redis Cluster"},
    {"NOAUTH Authentication required.", ReplyCode::refused},
    {"WRONGPASS invalid username-password pair or user is disabled.", ReplyCode::refused},
    {"NOPERM this user has no permissions to run the 'eval' command", ReplyCode::refused},
    {"DENIED Redis is running in protected mode", ReplyCode::refused, false},
    {"ERR operation not permitted", ReplyCode::refused},
    // Errors inside a script: Redis up to 6.2 prepends the location; 7.0 and later append it.
    {"@user_script: 9: -OOM command not allowed when used memory > 'maxmemory'.", ReplyCode::failed,
     true, "OOM command not allowed"},
    {"ERR Error running script (call to f_0123): @user_script:9: @user_script: 9: -MISCONF Redis "
     "is "
     "configured",
     ReplyCode::failed, true, "MISCONF Redis is configured"},
    {"ERR Error running script (call to f_0123): @user_script:9: @user_script: 9: -READONLY You "
     "can't write against a read only replica.",
     ReplyCode::failed, false, "READONLY You can't"},
    {"READONLY You can't write against a read only replica. script: 0123, on @user_script:9.",
     ReplyCode::failed, false, "replica."},
    {"ERR Error running script (call to f_0123): @user_script:9: @user_script: 9: The user "
     "executing "
     "the script can't run this command or subcommand",
     ReplyCode::refused, true, "The user executing"},
    {"ERR The user executing the script can't access at least one of the keys mentioned in the "
     "command arguments script: 0123, on @user_script:9.",
     ReplyCode::refused, true, "arguments"},
    {"ERR ACL failure in script: User cron has no permissions to run the 'set' command script: "
     "0123, on @user_script:1.",
     ReplyCode::refused, true, "User cron has no permissions to run the 'set' command"},
    {"ERR Unknown Redis command called from script script: 0123", ReplyCode::refused, true,
     "called from"},
    // An error code does not match in quoted text or as part of a longer word.
    {"ERR unknown thing 'READONLY' MOVED OOM", ReplyCode::failed},
    {"ERR Error running script (call to f_0123): @user_script:9: the BUSYWORD is not BUSYNESS",
     ReplyCode::failed, true, "the BUSYWORD is not"},
    {"ASKING is no code word, though ASK is one", ReplyCode::failed},
};

TEST_CASE("error replies are classified identically for every kind of request") {
  for (const ErrorRow& row : kErrors) {
    for (const RequestKind kind : kKinds) {
      CAPTURE(row.text);
      CAPTURE(static_cast<int>(kind));
      const Exchange result = exchange_with(kind, resp::error(row.text));
      CHECK(result.outcome.reply_code == row.reply_code);
      CHECK(result.connection_kept == row.kept);
      const std::string expected = row.expected.empty() ? row.text : row.expected;
      CHECK_MESSAGE(result.outcome.reason.contains(expected), result.outcome.reason);
      CHECK(!result.outcome.reason.contains("0123"));
      // Once for each HistoryKey.
      const bool falls_back = row.text.starts_with("CROSSSLOT") && kind != RequestKind::renew;
      // A release is repeated without the denied key, so that it still frees the lock.
      const bool omits_key = row.text.contains("can't access") && kind == RequestKind::release;
      CHECK(result.commands == (falls_back ? 3 : omits_key ? 2 : 1));
    }
  }
}

TEST_CASE("ACL denials of every server version are distinguished from other errors") {
  for (const char* const denied :
       {"NOPERM this user has no permissions to run the 'eval' command or its subcommand",
        "NOPERM User cron has no permissions to run the 'set' command",
        "The user executing the script can't run this command or subcommand",
        "ERR The user executing the script can't run this command or subcommand",
        "ERR ACL failure in script: User cron has no permissions to run the 'set' command"}) {
    CAPTURE(denied);
    CHECK(redis::is_denied_by_acl(denied));
  }
  for (const char* const other :
       {"ERR unknown command 'EVAL', with args beginning with: 'NOPERM'",
        "ERR Unknown Redis command called from script", "NOAUTH Authentication required.",
        "OOM command not allowed when used memory > 'maxmemory'.", ""}) {
    CAPTURE(other);
    CHECK(!redis::is_denied_by_acl(other));
  }
}

TEST_CASE("a server without EVAL is queried with ROLE") {
  const std::string no_eval = resp::error(
      "ERR unknown command 'EVAL', with args beginning with: 'local WRONGTYPE OOM' '2' 'secret'");
  const std::string sentinel =
      resp::array({resp::bulk("sentinel"), resp::array({resp::bulk("mymaster")})});
  for (const RequestKind kind : kKinds) {
    const Exchange by_sentinel = exchange_with(kind, no_eval, sentinel);
    CHECK(by_sentinel.outcome.reply_code == ReplyCode::is_sentinel);
    CHECK(by_sentinel.outcome.reason.contains("Sentinel"));
    for (const std::string& role :
         {resp::array({resp::bulk("master")}), resp::error("ERR unknown command 'ROLE'"),
          resp::error("NOPERM this user has no permissions to run the 'role' command")}) {
      const Exchange by_other = exchange_with(kind, no_eval, role);
      CHECK(by_other.outcome.reply_code == ReplyCode::refused);
      CHECK(by_other.outcome.reason.contains("+eval"));
      CHECK(!by_other.outcome.reason.contains("secret"));
      CHECK(by_other.commands == 2);
      CHECK(by_other.connection_kept);
    }
  }
}

TEST_CASE("successful replies are parsed as granted") {
  const Outcome acquired =
      exchange_with(RequestKind::acquire, "*3\r\n:1\r\n$13\r\n1700000000123\r\n$3\r\nabc\r\n")
          .outcome;
  CHECK(acquired.reply_code == ReplyCode::granted);
  CHECK(acquired.fence == FencingToken(1'700'000'000'123));
  CHECK(acquired.server_id == "abc");
  CHECK(!acquired.diagnostics.uptime_hidden);
  const Outcome info_denied =
      exchange_with(RequestKind::heal, "*3\r\n:1\r\n$1\r\n7\r\n$1\r\n-\r\n").outcome;
  CHECK(info_denied.reply_code == ReplyCode::granted);
  CHECK(info_denied.server_id.empty());
  CHECK(info_denied.diagnostics.uptime_hidden);
  const Outcome renewed = exchange_with(RequestKind::renew, "*2\r\n:1\r\n:1\r\n").outcome;
  CHECK(renewed.reply_code == ReplyCode::granted);
  CHECK(renewed.raised);
  const Outcome not_raised = exchange_with(RequestKind::renew, "*2\r\n:1\r\n:0\r\n").outcome;
  CHECK(not_raised.reply_code == ReplyCode::granted);
  CHECK(!not_raised.raised);
  CHECK(exchange_with(RequestKind::release, "*1\r\n:1\r\n").outcome.reply_code ==
        ReplyCode::granted);
}

TEST_CASE("a held reply reports the holder and the remaining TTL") {
  const std::string holder = "somebody's token";
  const auto held = [&](std::int64_t pttl) {
    return exchange_with(RequestKind::acquire, resp::array({resp::integer(0), resp::integer(pttl),
                                                            resp::bulk(holder), resp::bulk("abc")}))
        .outcome;
  };
  CHECK(held(1500).server_id == "abc");
  CHECK(held(1500).holder.id == holder);
  CHECK(held(1500).reply_code == ReplyCode::held);
  CHECK(held(1500).holder.value.token == holder);
  CHECK(held(1500).holder.remaining == Duration::milliseconds(1500));
  CHECK(held(0).holder.remaining == Duration());
  CHECK(held(-1).holder.remaining.is_infinite());
  CHECK(held(-2).holder.remaining == Duration());
}

TEST_CASE("with slots, the outcome lists every holder and describes the first slot to expire") {
  const auto slots = [](std::vector<std::string> elements) {
    std::vector<std::string> reply{resp::integer(0), resp::integer(900), resp::bulk("b"),
                                   resp::bulk("")};
    reply.append_range(elements);
    return exchange_with(RequestKind::acquire, resp::array(reply)).outcome;
  };
  const Outcome taken = slots({resp::integer(-1), resp::bulk("a"), resp::integer(900),
                               resp::bulk("b"), resp::integer(300), resp::bulk("")});
  CHECK(taken.reply_code == ReplyCode::held);
  CHECK(taken.holder.slots == std::vector<std::string>{"a", "b", "?"});
  CHECK(taken.holder.id == "b");
  CHECK(taken.holder.value.token.empty());
  CHECK(taken.holder.remaining == Duration::milliseconds(300));
  const Outcome free =
      slots({resp::integer(-2), resp::bulk(""), resp::integer(900), resp::bulk("b")});
  CHECK(free.holder.slots == std::vector<std::string>{"", "b"});
  CHECK(slots({resp::integer(1)}).reply_code == ReplyCode::misconfigured);
  CHECK(slots({resp::bulk("a"), resp::integer(1)}).reply_code == ReplyCode::misconfigured);
}

TEST_CASE("a grant may list the holder of every slot, after the previous run") {
  const auto granted = [](std::vector<std::string> elements) {
    std::vector<std::string> reply{resp::integer(1), resp::bulk("7"), resp::bulk("abc"),
                                   resp::bulk("")};
    reply.append_range(elements);
    return exchange_with(RequestKind::acquire, resp::array(reply)).outcome;
  };
  const Outcome listed = granted({resp::bulk("a"), resp::bulk(""), resp::bulk(token_text(3))});
  CHECK(listed.reply_code == ReplyCode::granted);
  CHECK(listed.holder.slots == std::vector<std::string>{"a", "", kRunId});
  CHECK(listed.holder.value.token.empty());
  CHECK(!listed.previous_run);

  CHECK(granted({}).reply_code == ReplyCode::granted);
  CHECK(granted({}).holder.slots.empty());
  CHECK(granted({resp::integer(1)}).reply_code == ReplyCode::misconfigured);
}

TEST_CASE("all attempts of a run have the same holder ID") {
  const auto holder_id = [](const std::string& token) {
    return exchange_with(RequestKind::acquire, resp::array({resp::integer(0), resp::integer(5),
                                                            resp::bulk(token), resp::bulk("")}))
        .outcome.holder.id;
  };
  const std::string other_run(32, 'f');
  CHECK(holder_id(token_text(1)) == holder_id(token_text(2)));
  CHECK(holder_id(token_text(1)) != holder_id(token_text(1, other_run)));
  CHECK(holder_id("a.1") != holder_id("a.2"));
}

TEST_CASE("the failure codes of the acquire script are parsed") {
  const Outcome below_min_uptime =
      exchange_with(RequestKind::acquire, "*2\r\n:-5\r\n:7\r\n").outcome;
  CHECK(below_min_uptime.reply_code == ReplyCode::below_min_uptime);
  CHECK(below_min_uptime.reason.contains("7s"));
  CHECK(below_min_uptime.reason.contains("--min-uptime"));
  CHECK(exchange_with(RequestKind::acquire, "*1\r\n:-3\r\n").outcome.reply_code ==
        ReplyCode::failed);
  const Outcome bad_counter = exchange_with(RequestKind::acquire, "*1\r\n:-4\r\n").outcome;
  CHECK(bad_counter.reply_code == ReplyCode::misconfigured);
  CHECK(bad_counter.reason.contains(":fence"));
}

struct Absence {
  RequestKind kind;
  std::string bytes;
  ReplyCode reply_code;
};

const std::vector<Absence> kAbsences = {
    {RequestKind::renew, resp::array({resp::integer(0), resp::integer(5), resp::bulk("their")}),
     ReplyCode::foreign},
    {RequestKind::renew, resp::array({resp::integer(-1)}), ReplyCode::foreign},
    {RequestKind::renew, resp::array({resp::integer(-2)}), ReplyCode::gone},
    {RequestKind::release, resp::array({resp::integer(0)}), ReplyCode::foreign},
    {RequestKind::release, resp::array({resp::integer(0), resp::integer(5), resp::bulk("their")}),
     ReplyCode::foreign},
    {RequestKind::release, resp::array({resp::integer(-2)}), ReplyCode::gone},
};

TEST_CASE("a foreign or missing key is reported if the server is a master or its role is unknown") {
  for (const Absence& row : kAbsences) {
    for (const std::string& role :
         {resp::array({resp::bulk("master"), resp::integer(0), resp::array({})}),
          resp::error("NOPERM this user has no permissions to run the 'role' command"),
          resp::error("ERR unknown command 'ROLE'"), resp::nil(), resp::array({})}) {
      CAPTURE(role);
      const Exchange result = exchange_with(row.kind, row.bytes, role);
      CHECK(result.outcome.reply_code == row.reply_code);
      CHECK(result.commands == 2);
      CHECK(result.connection_kept);
    }
  }
  CHECK(exchange_with(RequestKind::renew, kAbsences[0].bytes).outcome.holder.value.token ==
        "their");
}

TEST_CASE("a foreign or missing key on a replica or Sentinel is a server failure") {
  for (const Absence& row : kAbsences) {
    for (const char* role : {"slave", "replica", "sentinel"}) {
      CAPTURE(role);
      const Exchange result = exchange_with(row.kind, row.bytes, resp::array({resp::bulk(role)}));
      CHECK(result.outcome.reply_code == ReplyCode::failed);
      CHECK(!result.outcome.reason.empty());
      CHECK(!result.connection_kept);
    }
  }
}

TEST_CASE("valid RESP with an unexpected structure is a configuration error") {
  for (const std::string& bytes :
       {resp::nil(), resp::ok(), resp::integer(1), resp::bulk("1"), resp::array({}),
        resp::array({resp::bulk("1")}), resp::array({resp::integer(7)}), std::string("*-1\r\n"),
        resp::array({resp::integer(1), resp::nil()}),
        resp::array({resp::integer(1), resp::bulk("1")}),
        resp::array({resp::integer(1), resp::bulk("-5"), resp::bulk("")}),
        resp::array({resp::integer(1), resp::bulk("1e5"), resp::bulk("")}),
        resp::array({resp::integer(1), resp::bulk(""), resp::bulk("")}),
        resp::array({resp::integer(1), resp::integer(1), resp::integer(1)}),
        resp::array({resp::integer(0), resp::bulk("x"), resp::integer(1)}),
        resp::array({resp::integer(0), resp::integer(5)})}) {
    for (const RequestKind kind : kKinds) {
      CAPTURE(bytes);
      const Exchange result = exchange_with(kind, bytes);
      CHECK(result.outcome.reply_code == ReplyCode::misconfigured);
      CHECK(result.outcome.reason.contains("check host and port"));
    }
  }
}

TEST_CASE("a reply in another protocol is a configuration error") {
  using namespace std::string_literals;
  struct Row {
    std::string bytes;
    std::string expected;
  };
  for (const Row& row :
       {Row{"HTTP/1.1 400 Bad Request\r\n\r\n", "does not speak the Redis protocol"},
        Row{"SSH-2.0-OpenSSH_9.2\r\n", "check host and port"},
        Row{"\x15\x03\x03\x00\x02\x02\x46"s, "TLS"}}) {
    for (const RequestKind kind : kKinds) {
      const Exchange result = exchange_with(kind, row.bytes);
      CHECK(result.outcome.reply_code == ReplyCode::misconfigured);
      CHECK_MESSAGE(result.outcome.reason.contains(row.expected), result.outcome.reason);
      CHECK(!result.connection_kept);
    }
  }
}

TEST_CASE("the outcome is unknown if the connection closes without a reply") {
  for (const RequestKind kind : kKinds) {
    FakeRedis server([](const FakeRedis::Command&) { return FakeResponse{"", true}; });
    NodeDriver driver(server.url());
    const Outcome outcome = driver.outcome(driver.send(kind));
    CHECK(outcome.reply_code == ReplyCode::unknown);
    CHECK(outcome.reason ==
          "the server closed the connection before any reply (for a TLS port, change "
          "redis to rediss in the URL)");
  }
}

TEST_CASE("a reason is one line of bounded length") {
  const Outcome outcome =
      exchange_with(RequestKind::acquire, resp::error("ERR \x1b[2J" + std::string(5000, 'x')))
          .outcome;
  CHECK(outcome.reason.size() == 200);
  CHECK(outcome.reason.starts_with("ERR \\x1b[2Jx"));
}

TEST_CASE("AUTH: a server state error is not an authentication failure") {
  const auto kind = [](const std::string& text) {
    redis::Reply reply;
    reply.kind = redis::Reply::Kind::error;
    reply.text = text;
    return redis::check_auth_reply(reply)->kind;
  };
  CHECK(kind("LOADING Redis is loading the dataset in memory") == redis::Failure::Kind::failed);
  CHECK(kind("ERR max number of clients reached") == redis::Failure::Kind::failed);
  CHECK(kind("WRONGPASS invalid username-password pair") == redis::Failure::Kind::refused);
  CHECK(kind("ERR invalid password") == redis::Failure::Kind::refused);
  CHECK(kind("ERR AUTH <password> called without any password configured") ==
        redis::Failure::Kind::refused);
  CHECK(kind("ERR unknown command 'AUTH', with args beginning with: 'x'") ==
        redis::Failure::Kind::refused);
}

TEST_CASE("an error in setting up a connection is permanent only if it is a known one") {
  const auto error = [](const char* text) {
    return redis::Reply{.kind = redis::Reply::Kind::error, .text = text};
  };
  for (const char* text :
       {"WRONGPASS invalid username-password pair or user is disabled.", "ERR invalid password",
        "ERR Invalid password", "ERR Authentication failed", "ERR invalid username-password pair",
        "ERR Client sent AUTH, but no password is set",
        "ERR Client sent AUTH, but no username-password pair is set",
        "ERR AUTH <password> called without any password configured for the default user.",
        "ERR wrong number of arguments for 'auth' command", "ERR unknown command 'AUTH'",
        "NOAUTH Authentication required.", "DENIED Redis is running in protected mode"}) {
    CHECK_MESSAGE(!redis::check_auth_reply(error(text))->is_retryable(), text);
  }
  for (const char* text : {"ERR DB index is out of range", "ERR invalid DB index",
                           "ERR SELECT is not supported", "ERR unknown command 'SELECT'"}) {
    CHECK_MESSAGE(!redis::check_select_reply(error(text))->is_retryable(), text);
  }
  for (const char* text : {"ERR unknown command 'WAIT'", "NOPERM no permissions to run 'wait'"})
    CHECK_MESSAGE(!redis::check_wait_permission(error(text))->is_retryable(), text);

  for (const char* text : {"ERR service is not available", "ERR internal error",
                           "ERR unable to verify the password: backend timeout"}) {
    CAPTURE(text);
    const std::pair<std::optional<redis::Failure>, core::ReplyCode> rows[] = {
        {redis::check_auth_reply(error(text)), core::ReplyCode::refused},
        {redis::check_select_reply(error(text)), core::ReplyCode::misconfigured},
        {redis::check_wait_permission(error(text)), core::ReplyCode::refused}};
    for (const auto& [failure, lasting] : rows) {
      const core::Outcome outcome = store::to_outcome(*failure);
      CHECK((outcome.reply_code == core::ReplyCode::failed && outcome.transient));
      CHECK(outcome.code_if_lasting == lasting);
    }
  }
}

TEST_CASE("SELECT: a generic error indicates an invalid database number") {
  const auto kind = [](const std::string& text) {
    redis::Reply reply;
    reply.kind = redis::Reply::Kind::error;
    reply.text = text;
    return redis::check_select_reply(reply)->kind;
  };
  CHECK(kind("ERR DB index is out of range") == redis::Failure::Kind::misconfigured);
  CHECK(kind("ERR SELECT is not allowed in cluster mode") == redis::Failure::Kind::misconfigured);
  CHECK(kind("ERR unknown command 'SELECT', with args beginning with: '1'") ==
        redis::Failure::Kind::misconfigured);
  CHECK(kind("ERR max number of clients reached") == redis::Failure::Kind::failed);
  CHECK(kind("NOAUTH Authentication required.") == redis::Failure::Kind::refused);
  CHECK(kind("NOPERM this user has no permissions to run the 'select' command") ==
        redis::Failure::Kind::refused);
  CHECK(kind("LOADING Redis is loading the dataset in memory") == redis::Failure::Kind::failed);
}

}  // namespace
}  // namespace redlock::test
