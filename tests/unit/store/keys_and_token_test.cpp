#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "store/keys.h"
#include "store/token.h"
#include "support/base/wall_time.h"

namespace redlock::store {
namespace {

using namespace std::string_literals;

constexpr const char* kRun = "0123456789abcdef0123456789abcdef";

std::string fence_of(const std::string& key) {
  return fence_key(LockKey(key));
}

bool refused(const std::string& prefix, const std::string& name) {
  return !make_lock_key(prefix, LockName(name)).has_value();
}

TEST_CASE("the key is prefix and name, byte for byte") {
  CHECK(make_lock_key("lock:", LockName("a b%{}*\n\0x"s)).value().get() == "lock:a b%{}*\n\0x"s);
  CHECK(make_lock_key("", LockName("/x")).value().get() == "/x");
}

TEST_CASE("each kind of token tells which run has the lock, and whether that may be running") {
  using enum core::LockValue::Kind;
  const std::string run = kRun;
  const struct {
    std::string token;
    core::LockValue::Kind kind;
    std::string run, host;
    bool may_be_running;
  } rows[] = {{run + ".1@web:7:100", running, run, "web", true},
              {run + ".0@web:7:100", running, run, "web", true},
              {run + ".1@web:7:100+", retained, run, "web", false},
              {"break " + run + "@admin [bob: hung]:8:200", broken, run, "admin", true},
              {run + ".0", reservation, run, "", false},
              {"paused by admin [bob: ]:8:200", pause, "", "admin", false},
              {run + ".1", foreign, "", "", false},
              {"1.0", foreign, "", "", false},
              {"break 1@admin:8:200", foreign, "", "", false},
              {"break " + run + "@admin", foreign, "", "", false},
              {"paused by admin", foreign, "", "", false}};
  for (const auto& row : rows) {
    CAPTURE(row.token);
    const core::LockValue value = parse_token(row.token);
    CHECK(value.kind == row.kind);
    CHECK(value.run == row.run);
    CHECK(value.origin.host == row.host);
    CHECK(value.token == row.token);
    CHECK(value.may_be_running(run.substr(0, 8)) == row.may_be_running);
    CHECK_FALSE(value.may_be_running("another run"));
  }
}

TEST_CASE("the fencing counter shares the lock's hash slot") {
  CHECK(fence_of("lock:job") == "{lock:job}:fence");
  CHECK(fence_of("lock:{a}b") == "lock:{a}b:fence");
  CHECK(fence_of("{}a") == "{{}a}:fence");  // empty braces are not a hash tag
  CHECK(fence_of("a{b") == "{a{b}:fence");  // hashes as a{b
  CHECK(fence_of("a}b{") == "{a}b{}:fence");
  CHECK(fence_of("{a}:fence") == "{a}:fence:fence");
}

TEST_CASE("each slot has its own key, with a shared hash tag in a cluster") {
  const auto keys = [](const char* key, std::uint32_t count, bool same_hash_slot) {
    std::vector<std::string> names;
    for (const LockKey& one : slot_keys(LockKey(key), count, same_hash_slot))
      names.push_back(one.get());
    return names;
  };
  using Names = std::vector<std::string>;
  CHECK(keys("lock:a", 1, true) == Names{"lock:a"});
  CHECK(keys("lock:a", 2, false) == Names{"lock:a#1", "lock:a#2"});
  CHECK(keys("lock:a", 2, true) == Names{"{lock:a}#1", "{lock:a}#2"});
  CHECK(keys("lock:{x}a", 2, true) == Names{"lock:{x}a#1", "lock:{x}a#2"});
}

TEST_CASE("a slot key splits into the lock key and the slot number") {
  for (const bool same_hash_slot : {false, true}) {
    for (const char* lock : {"lock:a", "lock:{x}a", "lock:a#7"}) {
      const auto slot = split_slot(slot_key(LockKey(lock), 12, same_hash_slot));
      REQUIRE(slot);
      CHECK(slot->first == LockKey(lock));
      CHECK(slot->second == 12);
    }
  }
  CHECK(!split_slot(LockKey("lock:a")));
  CHECK(!split_slot(LockKey("lock:a#x")));
  CHECK(!split_slot(LockKey("lock:a#")));
}

TEST_CASE("a number that no slot can have is part of the name") {
  CHECK(split_slot(LockKey("lock:a#1")));
  CHECK(split_slot(LockKey("lock:a#1000")));
  for (const char* number :
       {"0", "00", "01", "010", "+1", "-1", " 1", "1 ", "1001", "4294967297"}) {
    CAPTURE(std::string(number));
    CHECK(!split_slot(LockKey("lock:a#"s + number)));
    CHECK(!split_slot(key_in_cluster(LockKey("lock:a#"s + number))));
  }
}

TEST_CASE("in a cluster, such a name has the key of a slot") {
  for (const std::string number : {"0", "01", "1001", "4294967297"}) {
    const LockKey key = key_in_cluster(LockKey("lock:a#" + number));
    CHECK(key.get() == "{lock:a}#" + number);
    CHECK(name_of(key.get(), "lock:") == "a#" + number);
  }
  CHECK(key_in_cluster(LockKey("lock:a#+1")).get() == "lock:a#+1");
}

TEST_CASE("a name that could collide with an auxiliary key is rejected") {
  CHECK(refused("", "{lock:job}:fence"));
  CHECK(refused("", "{lock:job}:waiters"));
  CHECK(refused("lock:", "{a}b:fence"));
  CHECK(refused("{lock}", "x:fence"));
  CHECK(refused("", "{}x}:fence"));  // the counter of "}x"
  CHECK(!refused("lock:", "job:fence"));
  CHECK(!refused("lock:", "{a}:fences"));
  CHECK(!refused("lock:", "{}:fence"));
  CHECK(!refused("", "a}{:waiters"));
  const auto key = make_lock_key("", LockName("{a\n}:fence"));
  CHECK(key.error().message.contains("'{a\\x0a}:fence'"));
}

TEST_CASE("no valid lock key equals the counter key or history key of another lock") {
  const std::string alphabet[] = {"{", "}", "a", ":fence"};
  std::vector<std::string> keys = {""};
  for (std::size_t first = 0, length = 0; length < 6; ++length) {
    const std::size_t last = keys.size();
    for (; first < last; ++first) {
      for (const std::string& letter : alphabet) keys.push_back(keys[first] + letter);
    }
  }
  REQUIRE(keys.size() == 5461);
  for (const std::string& key : keys) {
    if (key.empty() || refused("", key)) continue;
    CAPTURE(key);
    REQUIRE(refused("", fence_of(key)));
    REQUIRE(refused("", history_key(LockKey(key))));
  }
}

TEST_CASE("counter keys and history keys map back to their lock") {
  const auto owner = [](const std::string& key) {
    return lock_of_auxiliary_key(key).value_or(LockKey("none")).get();
  };
  for (const char* key : {"lock:job", "lock:{a}b", "{lock:job}#1", "a{b", "lock:a#2"}) {
    CHECK(owner(fence_of(key)) == key);
    CHECK(owner(history_key(LockKey(key))) == key);
  }
  CHECK(owner("lock:job") == "none");
  CHECK(owner("job:fence") == "none");
  CHECK(owner(waiters_key(LockKey("lock:job"))) == "none");
}

TEST_CASE("a token encodes its holder") {
  const Token token =
      make_token(kRun, core::Attempt(7), {"web-07", 4242, from_unix(1'700'000'000)});
  CHECK(token.get() == kRun + ".7@web-07:4242:1700000000"s);
  const core::Origin origin = parse_token(token.get()).origin;
  CHECK(origin.host == "web-07");
  CHECK(origin.pid == 4242);
  CHECK(origin.since == from_unix(1'700'000'000));
}

TEST_CASE("any host name is accepted and made printable") {
  CHECK(parse_token(kRun + ".1@a:b@c:1:2:3"s).origin.host == "a:b@c:1");
  CHECK(parse_token(kRun + ".1@\x1b[2J\n:1:2"s).origin.host == "\\x1b[2J\\x0a");
  CHECK(parse_token(kRun + ".1@\0:1:2"s).origin.host == "\\x00");
  CHECK(parse_token(kRun + ".1@"s + std::string(5000, 'h') + ":1:2").origin.host.size() == 255);
}

TEST_CASE("malformed tokens and tokens of other clients are foreign") {
  const std::string run = kRun;
  for (const std::string& text : {""s,
                                  "x"s,
                                  run,
                                  run + ".1",
                                  run + ".1@",
                                  run + ".1@h",
                                  run + ".1@h:1",
                                  run + ".@h:1:2",
                                  run + "@h:1:2",
                                  run + ".1@h:1:",
                                  run + ".1@h::2",
                                  run + ".1@h:0:2",
                                  run + ".1@h:-1:2",
                                  run + ".1@h:1:-2",
                                  run + ".1@h:1:2x",
                                  run + ".1@h:x:2",
                                  run + ".1@h: 1:2",
                                  run + ".1x@h:1:2",
                                  run + ".1@h:99999999999999999999:2",
                                  "0" + run + ".1@h:1:2",
                                  run.substr(1) + ".1@h:1:2",
                                  "X" + run.substr(1) + ".1@h:1:2",
                                  run + ":1@h:1:2",
                                  "b3BlbiBzZXNhbWUhISEhIQ=="s,
                                  "ADDED:2024-01-01@h:1:2"s}) {
    CAPTURE(text);
    CHECK(parse_token(text).kind == core::LockValue::Kind::foreign);
  }
}

TEST_CASE("in a cluster, NAME#2 maps to the second slot of NAME and back") {
  for (const char* name : {"job#2", "a b#10", "x#y#3"}) {
    const LockKey key = make_lock_key("lock:", LockName(name)).value();
    const std::string stem = std::string(name).substr(0, std::string(name).rfind('#'));
    const auto slots = slot_keys(make_lock_key("lock:", LockName(stem)).value(), 10, true);
    CHECK(std::find(slots.begin(), slots.end(), key_in_cluster(key)) != slots.end());
    CHECK(name_of(key_in_cluster(key).get(), "lock:") == name);
    CHECK(name_of(key.get(), "lock:") == name);
  }
  for (const char* key :
       {"lock:job", "lock:#", "lock:job#", "lock:job#x", "lock:{a}#1", "lock:}#1"}) {
    CHECK(key_in_cluster(LockKey(key)).get() == key);
    CHECK(name_of(key, "lock:") == std::string(key).substr(5));
  }
  for (const char* key :
       {"{lock:job}:fence", "{lock:job}#1:fence", "{lock:job}:waiters", "other", "lock:"}) {
    CHECK(name_of(key, "lock:") == std::nullopt);
  }
}

}  // namespace
}  // namespace redlock::store
