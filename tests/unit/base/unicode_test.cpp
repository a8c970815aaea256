#include "base/unicode.h"

#include <doctest/doctest.h>

#include "base/json.h"
#include "base/printable.h"

namespace redlock {
namespace {

TEST_CASE("words in any script are shown unchanged, even with invisible joiners and separators") {
  for (const std::string word : {"\u0645\u06CC\u200C\u0631\u0648\u062F", "\u1780\u200B\u1781",
                                 "\u1828\u180E\u1820", "\U0001F469\u200D\U0001F4BB", "a\u00ADb"}) {
    CHECK(printable(word) == word);
    CHECK(json_string(word) == '"' + word + '"');
  }
}

TEST_CASE("the display width counts the columns of a terminal") {
  CHECK(display_width("backup") == 6);
  CHECK(display_width("\u5907\u4EFD") == 4);
  CHECK(display_width("e\u0301") == 1);
  // An Arabic number sign, a Devanagari vowel sign, and a Hangul syllable that is written as three
  // letters.
  CHECK(display_width("\u0600\u0661") == 2);
  CHECK(display_width("\u0915\u093E\u092E") == 3);
  CHECK(display_width("\u1112\u1161\u11AB") == 2);
}

TEST_CASE("white space of any kind is trimmed, but only at the ends") {
  CHECK(trim_spaces(" \t\u00A0a\u3000b\u202F\r\n") == "a\u3000b");
  CHECK(trim_spaces("\u3000 ").empty());
  CHECK(trim_spaces("").empty());
  // The last byte of U+00E0 is also that of a no-break space.
  CHECK(trim_spaces("voil\u00E0") == "voil\u00E0");
  CHECK(trim_spaces("\xA0") == "\xA0");
}

}  // namespace
}  // namespace redlock
