#include <doctest/doctest.h>

#include <string>

#include "store/formats.h"
#include "store/keys.h"
#include "store/occurrences.h"

namespace redlock::store {
namespace {

OccurrenceRecord parse_stored_record(const std::string& text, const std::string& id = "",
                                     std::int64_t pttl = 1000) {
  const redis::Reply reply{.kind = redis::Reply::Kind::array,
                           .elements = {{.kind = redis::Reply::Kind::text, .text = text},
                                        {.kind = redis::Reply::Kind::integer, .integer = pttl}}};
  return parse_record(reply, occurrence_key(LockKey("lock:job")), id);
}

TEST_CASE("a start is parsed and formatted without loss") {
  using enum core::Start::State;
  for (const auto& [name, state] : {std::pair("running", running),
                                    {"cancelled", cancelled},
                                    {"success", succeeded},
                                    {"failure:3", failed},
                                    {"future_outcome", failed}}) {
    const std::string text = std::string(name) + " ab.12@web 1:7:100";
    CAPTURE(text);
    const core::Starts starts = parse_starts("\t" + text).value();
    REQUIRE(starts.size() == 1);
    CHECK(starts[0].state == state);
    CHECK(starts[0].run == "ab");
    CHECK(starts[0].attempt.get() == 12);
    CHECK(format_start(starts[0]) == text);
  }
  CHECK(format_start({.token = "ab.1@a\tb\nc:7:100"}) == "running ab.1@a?b?c:7:100");
}

TEST_CASE("a record maps runs to occurrence IDs of any bytes") {
  std::string id = "%0A";
  for (int byte = 0; byte < 256; ++byte) id += static_cast<char>(byte);
  const OccurrenceRecord record =
      parse_stored_record("occurrences\n" + encode_occurrence(id) +
                          "\tsuccess aa.1@h:1:2\tlost bb.1@h:1:1\nv1\trunning cc.1@h:1:0\n");
  CHECK(!record.error);
  CHECK(record.id_of_run("bb") == id);
  CHECK(record.id_of_run("cc") == "v1");
  CHECK(record.id_of_run("c").empty());
}

TEST_CASE("a missing record is empty, and any other value is invalid") {
  CHECK(!parse_stored_record("", "", redis::kPttlNoKey).error);
  for (const std::string text : {"", "7\n", "occurrences", "occurrences\nv1\tsuccess aa.1@h:1:2"}) {
    CAPTURE(text);
    CHECK(parse_stored_record(text, "v2").error.has_value());
  }
}

TEST_CASE("a malformed line invalidates a record, unless another occurrence is requested") {
  for (const std::string line : {"v1", "v1\t", "v1\tsuccess", "v1\t aa.1@h", "v1\tlost aa.1",
                                 "v1\tlost xx.1@h", "v1\tlost aa.@h", "v1\tlost aa.1@h\t",
                                 "\tlost aa.1@h", "%\tlost aa.1@h", "%41\tlost aa.1@h"}) {
    CAPTURE(line);
    const std::string text = "occurrences\n" + line + "\nv2\tsuccess bb.1@h:1:2\n";
    CHECK(parse_stored_record(text).error.has_value());
    CHECK(parse_stored_record(text, "v1").error.has_value() == line.starts_with("v1"));
    CHECK(parse_stored_record(text, "v2").id_of_run("bb") == "v2");
  }
}

}  // namespace
}  // namespace redlock::store
