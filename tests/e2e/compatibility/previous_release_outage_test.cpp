// The differential test with time: servers stop and return during a run. Both versions must end
// it with the same result, and at the same point of the outage.
#include <doctest/doctest.h>

#include <cstdint>
#include <string>
#include <vector>

#include "e2e/compatibility/differential/outage_execution.h"
#include "e2e/compatibility/differential/outage_generator.h"
#include "e2e/compatibility/differential/verdict.h"
#include "support/runner/test_size.h"

namespace redlock::test::differential {
namespace {

std::vector<Scenario> generate_outages(std::uint64_t seed, std::size_t count) {
  OutageGenerator generator(seed);
  std::vector<Scenario> scenarios(count);
  for (Scenario& scenario : scenarios) scenario = generator.next();
  return scenarios;
}

struct OutageCase {
  Scenario scenario;
  /// The entry whose example this is, if any.
  const Intended* entry = nullptr;
  std::string fault = {};
};

TEST_CASE("runs with an outage end as in the previous release, except as intended") {
  SKIP_UNLESS(has_previous_release());
  const Verdict verdict;
  // The examples are part of this test case so that they wait at the same time as the others.
  std::vector<OutageCase> open;
  for (const Intended& entry : verdict.intended()) {
    if (entry.example.outage) open.push_back({entry.example, &entry});
  }
  for (const Scenario& scenario : generate_outages(
           differential_seed(), full_or_quick<std::size_t>(OutageGenerator::kCycle, 60)))
    open.push_back({scenario});
  for (const Scenario& scenario : OutageGenerator::rejections()) open.push_back({scenario});

  for (int execution = 0; execution < kExecutions && !open.empty(); ++execution) {
    std::vector<Scenario> scenarios;
    scenarios.reserve(open.size());
    for (const OutageCase& each : open) scenarios.push_back(each.scenario);
    const std::vector<Results> results = execute_outages(scenarios);
    for (std::size_t i = 0; i < open.size(); ++i) {
      open[i].fault = open[i].entry == nullptr ? verdict.unintended(scenarios[i], results[i])
                                               : verdict.example_fault(*open[i].entry, results[i]);
    }
    std::erase_if(open, [](const OutageCase& each) { return each.fault.empty(); });
  }
  for (const OutageCase& each : open) {
    const std::string reason = each.entry == nullptr ? "" : each.entry->reason;
    FAIL_CHECK(reason, describe(each.scenario), each.fault);
  }
  CHECK(open.empty());
}

}  // namespace
}  // namespace redlock::test::differential
