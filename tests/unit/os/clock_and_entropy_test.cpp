#include <doctest/doctest.h>

#include <algorithm>
#include <cstdint>
#include <ctime>
#include <set>
#include <string>

#include "os/clock.h"
#include "os/entropy.h"
#include "support/base/wait.h"
#include "support/base/wall_time.h"

namespace redlock::os {
namespace {

TEST_CASE("boot_now reads CLOCK_BOOTTIME and is monotonic") {
  const std::int64_t before = test::boottime_ns();
  TimePoint last = boot_now();
  CHECK(last.ns() >= before);
  for (int i = 0; i < 1000; ++i) {
    const TimePoint now = boot_now();
    REQUIRE(now >= last);
    last = now;
  }
  CHECK(last.ns() <= test::boottime_ns());
}

TEST_CASE("the wall clock counts milliseconds since 1970") {
  const std::int64_t before = std::int64_t{std::time(nullptr)} * 1000 - 1000;
  const std::int64_t now = to_unix_ms(wall_now_ms());
  CHECK(now >= before);
  CHECK(now <= (std::int64_t{std::time(nullptr)} + 2) * 1000);
}

TEST_CASE("random IDs are unique and have 32 lower-case hex digits") {
  std::set<std::string> ids;
  std::set<char> digits;
  for (int i = 0; i < 1000; ++i) {
    const std::string id = random_id();
    REQUIRE(id.size() == 32);
    REQUIRE(id.find_first_not_of("0123456789abcdef") == std::string::npos);
    digits.insert(id.begin(), id.end());
    ids.insert(id);
  }
  CHECK(ids.size() == 1000);
  CHECK(digits.size() == 16);
}

TEST_CASE("every random bit takes both values") {
  std::uint64_t ever_set = 0;
  std::uint64_t ever_clear = 0;
  std::set<std::uint64_t> numbers;
  for (int i = 0; i < 1000; ++i) {
    const std::uint64_t bits = random_bits();
    ever_set |= bits;
    ever_clear |= ~bits;
    numbers.insert(bits);
  }
  CHECK(ever_set == ~std::uint64_t{0});
  CHECK(ever_clear == ~std::uint64_t{0});
  CHECK(numbers.size() == 1000);
}

TEST_CASE("both halves of an id are random") {
  std::set<std::string> firsts;
  std::set<std::string> seconds;
  for (int i = 0; i < 100; ++i) {
    const std::string id = random_id();
    firsts.insert(id.substr(0, 16));
    seconds.insert(id.substr(16));
  }
  CHECK(firsts.size() == 100);
  CHECK(seconds.size() == 100);
}

}  // namespace
}  // namespace redlock::os
