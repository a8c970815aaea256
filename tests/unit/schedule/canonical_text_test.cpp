// The canonical text of a schedule, and the comparison of schedules.
#include <doctest/doctest.h>
#include <fmt/format.h>

#include <array>
#include <random>
#include <string>

#include "schedule/canonical_text.h"
#include "schedule/cron.h"

namespace redlock::schedule {
namespace {

std::string text_of(const std::string& text) {
  return canonical_text(parse_cron(text).value());
}

bool has_same_times(const std::string& a, const std::string& b) {
  return parse_cron(a).value().has_same_times(parse_cron(b).value());
}

void check_text_round_trip(const Expression& cron) {
  const std::string text = canonical_text(cron);
  CAPTURE(text);
  REQUIRE(text.size() <= kMaxCanonicalTextBytes);
  REQUIRE(text.find_first_not_of("0123456789*,-/ ") == std::string::npos);
  const Result<Expression> copy = parse_cron(text);
  REQUIRE(copy.has_value());
  REQUIRE(copy.value().has_same_times(cron));
  REQUIRE(canonical_text(copy.value()) == text);
  if (!cron.matches_every_hour()) REQUIRE(copy.value().has_fixed_time() == cron.has_fixed_time());
}

std::string random_cron_field(std::mt19937& random, const FieldSyntax& syntax) {
  const auto pick = [&](unsigned min, unsigned max) {
    return std::uniform_int_distribution(min, max)(random);
  };
  std::string text;
  do {
    const unsigned first = pick(syntax.min, syntax.max);
    const unsigned last = pick(first, syntax.max_with_alias());
    const unsigned step = pick(1, syntax.size());
    const std::array<std::string, 8> forms = {"*",
                                              fmt::format("*/{}", step),
                                              fmt::format("*/{}", step / 4 + 1),
                                              std::to_string(first),
                                              std::to_string(last),
                                              fmt::format("{}-{}", first, last),
                                              fmt::format("{}-{}/{}", first, last, step / 4 + 1),
                                              fmt::format("{}/{}", first, step)};
    text += (text.empty() ? "" : ",") + forms[pick(0, 7)];
  } while (pick(0, 2) == 0);
  return text;
}

TEST_CASE("the canonical text of a common schedule is its usual spelling") {
  for (const std::string text :
       {"30 2 * * *", "*/5 * * * *", "0 9 * * 1-5", "* * * * *", "0 */2 * * *", "0 0 1,15 * *",
        "0 0 * * 0,6", "*/15 9-17 * * 1-5", "0 0 1 */3 *", "0 0 */2 * *", "30 2 */2 * 6",
        "30 2 1-31/2 * 6", "0 0 1-7 * */7", "5-50/15 * * * *", "0 9,12,15 * * *", "5/15 2 * * *"})
    CHECK(text_of(text) == text);
}

TEST_CASE("the canonical text does not depend on the spelling") {
  for (const char* text : {"@daily", " 00\t0 1-31 JAN-dec *", "0 0 ? * 0-7", "0 0 1-31 * mon"})
    CHECK(text_of(text) == "0 0 * * *");
  CHECK(text_of("30,0 0-23 * * *") == "*/30 * * * *");
  CHECK(text_of("0 0/3 ? * fri,MON-thu") == "0 */3 * * 1-5");
  CHECK(text_of("0 0 ?/2 * 7") == "0 0 1-31/2 * 0");
}

TEST_CASE("the canonical text preserves whether a repeated local time is due again") {
  CHECK(text_of("0,30 2 * * *") == "0,30 2 * * *");
  CHECK(text_of("*/30 2 * * *") == "*/30 2 * * *");
  CHECK(text_of("0 0-23/2 * * *") == "0 0-22/2 * * *");
  CHECK(text_of("*/60 2 */2 * 6") == "*/60 2 */2 * 6");
}

TEST_CASE("the canonical text of a random schedule has the same meaning") {
  std::mt19937 random;
  for (int i = 0; i < 5000; ++i) {
    std::string text;
    for (const FieldSyntax& syntax : kFieldSyntax) text += random_cron_field(random, syntax) + " ";
    CAPTURE(text);
    if (const Result<Expression> cron = parse_cron(text)) check_text_round_trip(cron.value());
  }
}

TEST_CASE("the canonical text of the least regular schedule is within the limit") {
  std::string text;
  for (const FieldSyntax& syntax : kFieldSyntax) {
    text += " */99";
    for (unsigned value = syntax.min; value <= syntax.max; ++value) {
      if (value % 3 != 2) text += "," + std::to_string(value);
    }
  }
  check_text_round_trip(parse_cron(text).value());
}

TEST_CASE("schedules have the same times regardless of their spelling") {
  for (const char* text : {"0 0 * * *", "0 0 1-31 * *", "0 0 * * 0-7", "0 0 5 * 0-6"})
    CHECK(has_same_times("@daily", text));
  CHECK(has_same_times("*/30 2 * * *", "0,30 2 * * *"));
  CHECK(has_same_times("0 0 31 * *", "0 0 31 1,3,5,7,8,10,12 *"));
  CHECK(has_same_times("0 0 1-30 4 mon", "0 0 * 4 *"));
  CHECK(has_same_times("0 0 30 2 mon", "0 0 * 2 mon"));
}

TEST_CASE("schedules differ if one has any time that the other lacks") {
  for (const char* text : {"1 0 * * *", "0 0,1 * * *", "0 0 1-30 * *", "0 0 * 2-12 *", "@weekly"}) {
    CHECK_FALSE(has_same_times("@daily", text));
    CHECK_FALSE(has_same_times(text, "@daily"));
  }
  CHECK_FALSE(has_same_times("0 0 1-28 2 *", "0 0 * 2 *"));
  CHECK_FALSE(has_same_times("30 2 */2 * 6", "30 2 1-31/2 * 6"));
}

}  // namespace
}  // namespace redlock::schedule
