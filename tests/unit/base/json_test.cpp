#include "base/json.h"

#include <doctest/doctest.h>

#include <string>

namespace redlock {
namespace {

TEST_CASE("json_string encodes arbitrary bytes as valid JSON and keeps them distinct") {
  CHECK(json_string("J\xC3\xB6rg \"x\"\n") == "\"J\xC3\xB6rg \\\"x\\\"\\n\"");
  CHECK(json_string("a\xFE") == "\"a\\\\xfe\"");
  CHECK(json_string("a\xFF") == "\"a\\\\xff\"");
  // Terminal control and bidirectional override characters.
  CHECK(json_string("a\xC2\x9B"
                    "31m\xE2\x80\xAE") == "\"a\\u009b31m\\u202e\"");
  // A truncated multi-byte sequence.
  CHECK(json_string("\xE2\x82") == "\"\\\\xe2\\\\x82\"");
}

}  // namespace
}  // namespace redlock
