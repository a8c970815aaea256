#include <doctest/doctest.h>

#include <string>

#include "store/formats.h"
#include "store/history.h"
#include "support/base/wall_time.h"

namespace redlock::store {
namespace {

using redis::Reply;

constexpr std::int64_t kHistoryTtlMs = 7'776'000'000;

/// The reply for a history that was last updated `ago_ms` ago.
Reply history_reply(const std::string& text, std::int64_t ago_ms = 0) {
  return {.kind = Reply::Kind::array,
          .elements = {{.kind = Reply::Kind::text, .text = text},
                       {.kind = Reply::Kind::integer, .integer = kHistoryTtlMs - ago_ms}}};
}

std::string formatted_end(core::Ending ending, int value, bool lost_lock = false) {
  return format_run_end({.verdict = {.ending = ending, .value = value},
                         .took = Duration::seconds(4),
                         .lost_lock = lost_lock});
}

TEST_CASE("the end of a run is formatted as duration, outcome and optional value") {
  CHECK(formatted_end(core::Ending::command_exited, 0) == "4000 success");
  CHECK(formatted_end(core::Ending::command_exited, 3) == "4000 failure:3");
  CHECK(formatted_end(core::Ending::command_killed, 9) == "4000 killed:9");
  CHECK(formatted_end(core::Ending::not_executable, 2) == "4000 not_started:2");
  CHECK(formatted_end(core::Ending::command_exited, 0, true) == "4000 success!");
}

TEST_CASE("ages are computed from the history's clock and its remaining TTL") {
  const auto history = parse_history(
      history_reply("9000 17 5000 2\n0a1b2c3d.2#4 8000 4000 failure:3! web 07:4242:1700000000\n"
                    "ffffffff.1 5000 1000 success web-03:1:1600000000\n",
                    500));
  REQUIRE(history);
  CHECK(history->fence == 17);
  CHECK(history->success_age == Duration::milliseconds(4500));
  REQUIRE(history->runs.size() == 2);
  const HistoryEntry& run = history->runs[0];
  CHECK(run.id == "0a1b2c3d");
  CHECK(run.slot == 4);
  CHECK(run.age == Duration::milliseconds(1500));
  CHECK(run.took == Duration::seconds(4));
  CHECK(run.state == RunState::failure);
  CHECK(run.value == 3);
  CHECK(run.lost_lock);
  CHECK(run.origin.host == "web 07");
  CHECK(run.origin.pid == 4242);
  CHECK(run.origin.since == from_unix(1'700'000'000));
  CHECK(history->runs[1].slot == 0);
}

TEST_CASE("a run without an end has no duration") {
  const auto history = parse_history(history_reply("9 17 0 1\n0a1b2c3d.1 9 - running web:1:2\n"));
  REQUIRE(history->runs.size() == 1);
  CHECK(!history->runs[0].took);
  CHECK(history->runs[0].state == RunState::running);
  CHECK(!history->success_age);
}

TEST_CASE("a history is full if it has most of the permitted entries or bytes") {
  const auto is_full = [](int count, const std::string& host) {
    std::string text = "9 17 0 " + std::to_string(count) + "\n";
    for (int i = 0; i < count; ++i) text += "0a1b2c3d.1 9 5 success " + host + ":1:2\n";
    return parse_history(history_reply(text)).value().is_full;
  };
  CHECK(!is_full(15, "web"));
  CHECK(is_full(16, "web"));
  CHECK(is_full(15, std::string(80, 'h')));
}

TEST_CASE("a missing history is empty, and one with a malformed line is rejected") {
  Reply missing = history_reply("");
  missing.elements[1].integer = -2;
  CHECK(parse_history(missing).value().runs.empty());
  for (const char* text :
       {"", "somebody else's", "9 17 0\n", "9 17 0 1\nx\n", "9 17 0 1\n\n",
        "9 17 0 1\n0a1b2c3d.1 x - running web:1:2\n", "9 17 0 1\n0a1b2c3d.1 9 - running web:0:2\n"})
    CHECK_MESSAGE(!parse_history(history_reply(text)), std::string(text));
  CHECK(!parse_history({.kind = Reply::Kind::error, .text = "NOPERM"}));
}

TEST_CASE("control characters and invalid UTF-8 in a history are escaped") {
  const auto history =
      parse_history(history_reply("9 1 0 1\na\x1b[2J.1 9 5 \x1b]0;x:1 we\x07"
                                  "b\xff:1:2\n"));
  REQUIRE(history->runs.size() == 1);
  CHECK(history->runs[0].id == "a\\x1b[2J");
  CHECK(history->runs[0].state_name() == "\\x1b]0;x");
  CHECK(history->runs[0].origin.host == "we\\x07b\\xff");
}

}  // namespace
}  // namespace redlock::store
