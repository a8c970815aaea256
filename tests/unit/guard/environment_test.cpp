#include <doctest/doctest.h>
#include <unistd.h>

#include <algorithm>
#include <cstddef>
#include <cstdio>
#include <string>
#include <utility>
#include <vector>

#include "guard/environment.h"
#include "unit/cli/words.h"

namespace redlock::guard {
namespace {

using namespace std::string_literals;

/// A writable, null-terminated array of strings, like argv and environ.
class Block {
 public:
  explicit Block(Words words) : words_(std::move(words)) {
    for (std::string& word : words_) pointers_.push_back(word.data());
    pointers_.push_back(nullptr);
  }
  Block(const Block&) = delete;
  Block& operator=(const Block&) = delete;

  char** pointers() { return pointers_.data(); }
  int count() const { return static_cast<int>(words_.size()); }
  /// The complete buffers, including bytes after a NUL.
  const Words& words() const { return words_; }

 private:
  Words words_;
  std::vector<char*> pointers_;
};

const config::LeaseDetails kFacts{LockName("night ly"), LockKey("lock:night ly"),
                                  Token("id.1@h:2:3"), FencingToken(18'446'744'073'709'551'615U),
                                  Duration::seconds(30)};

const Words kExpectedLockVariables = {"REDLOCK_NAME=night ly", "REDLOCK_KEY=lock:night ly",
                                      "REDLOCK_TOKEN=id.1@h:2:3",
                                      "REDLOCK_FENCE=18446744073709551615", "REDLOCK_TTL_MS=30000"};

Words inherited(const Words& given) {
  Block block(given);
  return filter_environment(block.pointers());
}

std::string servers_for_command(const std::string& urls) {
  const Words result = inherited({"REDLOCK_RUN_REDIS=" + urls});
  REQUIRE(result.size() == 1);
  REQUIRE(result[0].starts_with("REDLOCK_RUN_REDIS="));
  return result[0].substr(18);
}

std::string hidden_argument(const std::string& argument) {
  Block arguments({"redlock-run", argument});
  Block environment({});
  hide_passwords(arguments.count(), arguments.pointers(), environment.pointers());
  return arguments.words()[1];
}

TEST_CASE("COMMAND inherits unrelated variables unchanged and in order") {
  const Words given = {
      "PATH=/bin",          "EMPTY=",          "A=b=c",           "NOEQUALS", "", "REDISCLI_AUTH=s",
      "REDLOCK_RUN_TTL=1m", "X=redis://u:p@h", "NOTIFY_SOCKETS=1"};
  CHECK(inherited(given) == given);
}

TEST_CASE("the lock variables include the slot only if there are several") {
  CHECK(lock_environment(kFacts) == kExpectedLockVariables);
  config::LeaseDetails with_slot = kFacts;
  with_slot.slot = 3;
  CHECK(lock_environment(with_slot).back() == "REDLOCK_SLOT=3");
}

TEST_CASE("passwords and service manager variables are removed") {
  CHECK(inherited({"REDLOCK_RUN_PASSWORD=s", "NOTIFY_SOCKET=/run/x", "WATCHDOG_USEC=1",
                   "WATCHDOG_PID=2", "HOME=/"}) == Words{"HOME=/"});
}

TEST_CASE("LISTEN_PIDFDID is removed only if LISTEN_PID names this process") {
  const std::string ours = "LISTEN_PID=" + std::to_string(::getpid());
  CHECK(inherited({"LISTEN_PIDFDID=9", ours, "LISTEN_FDS=1"}).size() == 2);
  const Words others{"LISTEN_PIDFDID=9", "LISTEN_PID=1", "LISTEN_FDS=1"};
  CHECK(inherited(others) == others);
}

TEST_CASE("the lock variables of outer runs get another _OUTER suffix") {
  CHECK(inherited({"REDLOCK_KEY=b", "REDLOCK_SLOT=2", "REDLOCK_KEY_OUTER=a", "REDLOCK_KEYS=x"}) ==
        Words{"REDLOCK_KEY_OUTER=b", "REDLOCK_SLOT_OUTER=2", "REDLOCK_KEY_OUTER_OUTER=a",
              "REDLOCK_KEYS=x"});
}

TEST_CASE("only the passwords are removed from REDLOCK_RUN_REDIS") {
  const std::pair<const char*, const char*> rows[] = {
      {"", ""},
      {"redis://h:6379", "redis://h:6379"},
      {"redis://h:6379/3", "redis://h:6379/3"},
      {"redis://user@h:6379", "redis://user@h:6379"},
      {"redis://user:pw@h:6379/3", "redis://user:@h:6379/3"},
      {"redis://:pw@h", "redis://:@h"},
      {"redis://user:@h", "redis://user:@h"},
      {"redis://user:p:w@h", "redis://user:@h"},
      {"redis://user:p@w@h", "redis://user:@h"},
      {"redis://user:p@w:x@[::1]:6379", "redis://user:@[::1]:6379"},
      {"redis://user@[::1]:6379", "redis://user@[::1]:6379"},
      {"redis://[::1]:6379", "redis://[::1]:6379"},
      {"unix://user:pw@/run/r.sock?db=1", "unix://user:@/run/r.sock?db=1"},
      {"unix:///run/r.sock", "unix:///run/r.sock"},
      {"redis://a:1@h1 redis://h2 redis://b:22@h3:7/1 unix://:3@/s",
       "redis://a:@h1 redis://h2 redis://b:@h3:7/1 unix://:@/s"},
      {"  redis://a:1@h1   redis://b:2@h2 ", "  redis://a:@h1   redis://b:@h2 "},
      {"redis://:1@a\tvalkey://b:1\nvalkeys://:3@c", "redis://:@a\tvalkey://b:1\nvalkeys://:@c"},
      {"redis://a?password=x&db=1\nunix:///s?db=1&PASSWORD=y,z",
       "redis://a?password=&db=1\nunix:///s?db=1&PASSWORD="},
      {"'redis://a?password=x'", "'redis://a?password='"},
      {"h:6380,password=x&y,ssl=True", "h:6380,password=,ssl=True"},
      {"garbage:x@y", "garbage:x@y"},
  };
  for (const auto& [urls, left] : rows) {
    const std::string given = urls;
    CAPTURE(given);
    CHECK(servers_for_command(given) == left);
  }
}

TEST_CASE("'@' and ':' in a socket path do not delimit a password") {
  CHECK(servers_for_command("unix:///run/a:b@c.sock") == "unix:///run/a:b@c.sock");
  CHECK(servers_for_command("unix://u:pw@/run/x@y.sock") == "unix://u:@/run/x@y.sock");
  CHECK(hidden_argument("unix:///run/a:b@c.sock") == "unix:///run/a:b@c.sock");
}

TEST_CASE("a LISTEN_PID that names this process is padded for COMMAND's pid") {
  const std::string mine = "LISTEN_PID=" + std::to_string(::getpid());
  Block block({"A=1", mine, "B=2"});
  const Words environment = filter_environment(block.pointers());
  REQUIRE(environment.size() == 3);
  CHECK(environment[1].size() == 11 + 12);
  CHECK(std::string(environment[1].c_str()) == mine);
  const ExecArguments command({"true"}, environment);
  REQUIRE(command.listen_pid() == command.envp()[1] + 11);
  std::snprintf(command.listen_pid(), 12, "%d", 2'147'483'647);
  CHECK(std::string(command.envp()[1]) == "LISTEN_PID=2147483647");
  CHECK(std::string(command.envp()[2]) == "B=2");
}

TEST_CASE("arguments and environment are passed to exec unchanged") {
  const Words arguments = {"sh", "", std::string(100'000, 'x'), "\xFF\n"};
  Words given = {"A=", "REDLOCK_TOKEN=outer", std::string(5000, 'B') + "=1"};
  given.resize(2000, "REDLOCK_NAME=n");
  const Words environment = inherited(given);
  const ExecArguments command(arguments, environment);
  CHECK(Words(command.argv(), command.argv() + arguments.size()) == arguments);
  CHECK(command.argv()[arguments.size()] == nullptr);
  CHECK(Words(command.envp(), command.envp() + environment.size()) == environment);
  CHECK(command.envp()[environment.size()] == nullptr);
}

TEST_CASE("a LISTEN_PID that names another process is unchanged") {
  for (const std::string& value : {"1"s, ""s, std::to_string(::getpid()) + "0", "x"s,
                                   "00"s.append(std::to_string(::getpid()))}) {
    CAPTURE(value);
    Block block({"LISTEN_PID=" + value, "XLISTEN_PID=" + std::to_string(::getpid())});
    const Words environment = filter_environment(block.pointers());
    CHECK(environment[0] == "LISTEN_PID=" + value);
    CHECK(ExecArguments({"true"}, environment).listen_pid() == nullptr);
  }
}

TEST_CASE("passwords in arguments are masked in place") {
  CHECK(hidden_argument("redis://user:secret@h:1/2") == "redis://user:******@h:1/2");
  CHECK(hidden_argument("-rredis://:secret@h") == "-rredis://:******@h");
  CHECK(hidden_argument("--redis=redis://u:a@b:c@h") == "--redis=redis://u:*****@h");
  CHECK(hidden_argument("redis://a:1@h redis://b:22@h") == "redis://a:*@h redis://b:**@h");
  CHECK(hidden_argument("redis://u:@h") == "redis://u:@h");
  CHECK(hidden_argument("valkeys://u:ab@h?password=ab&db=1") ==
        "valkeys://u:**@h?password=**&db=1");
  for (const char* const harmless :
       {"", "-n", "job", "redis://h:6379", "redis://u@h:1", "user:pw@host", "a b c", "://", "@:"}) {
    CAPTURE(std::string(harmless));
    CHECK(hidden_argument(harmless) == harmless);
  }
}

TEST_CASE("passwords in the environment are overwritten, but COMMAND inherits REDISCLI_AUTH") {
  Block arguments({"redlock-run"});
  Block environment({"REDLOCK_RUN_PASSWORD=secret", "REDLOCK_RUN_REDIS=redis://u:pw@h redis://h2",
                     "REDISCLI_AUTH=theirs", "X=redis://u:pw@h", "PATH=/bin"});
  const SavedEnvironment for_command =
      hide_passwords(arguments.count(), arguments.pointers(), environment.pointers());
  CHECK(environment.words() == Words{"REDLOCK_RUN_PASSWORD="s + std::string(6, '\0'),
                                     "REDLOCK_RUN_REDIS=redis://u:**@h redis://h2",
                                     "REDISCLI_AUTH="s + std::string(6, '\0'), "X=redis://u:pw@h",
                                     "PATH=/bin"});
  CHECK(filter_environment(for_command.entries.data()) ==
        Words{"REDLOCK_RUN_REDIS=redis://u:@h redis://h2", "REDISCLI_AUTH=theirs",
              "X=redis://u:pw@h", "PATH=/bin"});
}

TEST_CASE("masked passwords are still removed from COMMAND's environment") {
  Block arguments({});
  Block environment({"REDLOCK_RUN_REDIS=redis://u:pw@h", "REDLOCK_RUN_PASSWORD=x", "A=1"});
  hide_passwords(arguments.count(), arguments.pointers(), environment.pointers());
  CHECK(filter_environment(environment.pointers()) ==
        Words{"REDLOCK_RUN_REDIS=redis://u:@h", "A=1"});
}

TEST_CASE("argv[0] is not masked and may be absent") {
  Block arguments({"redis://u:pw@h"});
  Block environment({});
  hide_passwords(arguments.count(), arguments.pointers(), environment.pointers());
  hide_passwords(0, environment.pointers(), environment.pointers());
  CHECK(arguments.words()[0] == "redis://u:pw@h");
}

}  // namespace
}  // namespace redlock::guard
