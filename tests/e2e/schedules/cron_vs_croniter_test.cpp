// Compares the cron parser and matcher with python3-croniter on generated expressions. The
// comparison is in civil time, because croniter does not follow cron across daylight saving
// changes.
#include <doctest/doctest.h>
#include <fmt/format.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <random>
#include <sstream>
#include <string>
#include <string_view>
#include <vector>

#include "schedule/cron.h"
#include "support/processes/launch.h"
#include "support/runner/requirements.h"
#include "support/runner/test_size.h"

namespace redlock::test {
namespace {

struct CronSample {
  std::int64_t start;
  std::string text;
};

/// Uses a fixed seed, so that a failure is reproducible.
class CronGenerator {
 public:
  CronSample sample() {
    const std::array fields = {field({0, 59}), field({0, 23}), field({1, 31}),
                               field({1, 12, "janFebMARaprMayJUNjulAugSEPoctNovDEC"}),
                               field({0, 7, "sunMonTUEwedThuFRIsat"})};
    return {pick(1'700'000'000, 4'200'000'000),
            fmt::format("{} {} {} {} {}", fields[0], fields[1], fields[2], fields[3], fields[4])};
  }

 private:
  struct Values {
    unsigned min;
    unsigned max;
    /// Three letters for each value.
    std::string_view names = {};
  };

  unsigned pick(unsigned min, unsigned max) {
    return min + static_cast<unsigned>(random_() % (max - min + 1));
  }

  std::string spell(unsigned value, const Values& values) {
    if (values.names.empty() || pick(0, 1) == 0) return std::to_string(value);
    return std::string(
        values.names.substr(std::size_t{3} * (value - values.min) % values.names.size(), 3));
  }

  std::string element(const Values& values) {
    const unsigned form = pick(0, 4);
    const unsigned first = pick(values.min, values.max);
    const std::string step = "/" + std::to_string(pick(1, values.max));
    if (form == 0) return "*" + step;
    std::string text = spell(first, values);
    if (form >= 3) text += "-" + spell(pick(first, values.max), values);
    return form == 4 ? text + step : text;
  }

  std::string field(const Values& values) {
    if (pick(0, 2) == 0) return "*";
    std::string text = element(values);
    while (pick(0, 2) == 0) text += "," + element(values);
    return text;
  }

  std::mt19937 random_;
};

void compare_with_croniter(const CronSample& sample, std::int64_t first, std::int64_t second) {
  INFO(sample.text, " after ", sample.start);
  const Result<schedule::Expression> cron = schedule::parse_cron(sample.text);
  CHECK(cron.has_value() == (first != 0));
  if (!cron || first == 0) return;
  const auto civil = [](std::int64_t time) {
    return schedule::CivilTime(std::chrono::seconds(time));
  };
  CHECK(cron.value().next(civil(sample.start)).time_since_epoch().count() == first);
  CHECK(cron.value().next(civil(first)).time_since_epoch().count() == second);
  CHECK(cron.value().latest(civil(second - 1)).time_since_epoch().count() == first);
  CHECK(cron.value().latest(civil(second)).time_since_epoch().count() == second);
  // The match before `first` is usually much more distant than the one after it.
  const schedule::CivilTime previous = cron.value().latest(civil(sample.start));
  CHECK(cron.value().next(previous).time_since_epoch().count() == first);
}

TEST_CASE("the cron matcher agrees with croniter") {
  SKIP_UNLESS(has_python_module("croniter"));
  CronGenerator generator;
  std::vector<CronSample> samples(full_or_quick(5000U, 1000U));
  std::string input;
  for (CronSample& sample : samples) {
    sample = generator.sample();
    input += fmt::format("{} {}\n", sample.start, sample.text);
  }
  const ProcessResult result = Launch({RR_SOURCE_DIR "/tests/support/clients/croniter-next"})
                                   .stdin_text(input)
                                   .run(std::chrono::minutes(2));
  REQUIRE_MESSAGE(result.termination == exit_with(0), result.err);
  std::istringstream output(result.out);
  for (const CronSample& sample : samples) {
    std::int64_t first = 0;
    std::int64_t second = 0;
    REQUIRE_FALSE((output >> first >> second).fail());
    compare_with_croniter(sample, first, second);
  }
}

}  // namespace
}  // namespace redlock::test
