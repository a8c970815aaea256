// The differential test with time: servers stop and return during a run. Each version must end it
// with the same result, and at the same point of the outage.
#include <doctest/doctest.h>

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "e2e/compatibility/differential/outage_execution.h"
#include "e2e/compatibility/differential/outage_generator.h"
#include "e2e/compatibility/differential/verdict.h"
#include "support/test_size.h"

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

TEST_CASE("runs with an outage end as in the released versions, except as intended") {
  SKIP_UNLESS(has_released());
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
    const std::vector<Results> results = execute_outages(scenarios, versions_since(k110));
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

/// Names the known regression of 1.2.0 that a reported difference shows; empty for any other.
std::string regression_of(const Scenario& scenario, const Results& results) {
  const Step& step = scenario.steps.front();
  const Observation& old = results.at(k110).front();
  const Observation& now = results.at(k120).front();
  if (old.ran && !now.ran && now.status == exit_with(69) &&
      step.has_value("--connect-timeout", {"1h"}) && step.has_value("--on-error", {"run"}) &&
      step.has("--max-delay"))
    return "--on-error run waits until it is too late";
  if (step.has_value("--connect-timeout", {"inf"}) && !step.has("--max-delay") &&
      old.end == End::after_return && old.status != exit_with(69) && now.status == exit_with(69))
    return "--connect-timeout inf does not retry";
  if (!step.has("--wait") && old.status == exit_with(75) && old.end == End::after_return &&
      now.end == End::still_waiting)
    return "a run without --wait keeps waiting after the servers have returned";
  return "";
}

TEST_CASE("generated outages reveal the three regressions of 1.2.0 against 1.1.0") {
  SKIP_UNLESS(has_released());
  const Verdict verdict(k120);
  const std::vector<Scenario> scenarios = generate_outages(1, OutageGenerator::kCycle);
  std::map<std::string, int> reported;
  // A busy machine can hide a difference, if it delays 1.1.0 beyond one of its limits.
  for (int execution = 0; execution < kExecutions && reported.size() < 3; ++execution) {
    const std::vector<Results> results = execute_outages(scenarios, {k110, k120});
    for (std::size_t i = 0; i < scenarios.size(); ++i) {
      if (verdict.unintended(scenarios[i], results[i]).empty()) continue;
      const std::string regression = regression_of(scenarios[i], results[i]);
      if (!regression.empty()) ++reported[regression];
    }
  }
  CHECK(reported.contains("--on-error run waits until it is too late"));
  CHECK(reported.contains("--connect-timeout inf does not retry"));
  CHECK(reported.contains("a run without --wait keeps waiting after the servers have returned"));
}

TEST_CASE("generated rejections reveal that the monitor of 1.3.0 waits if it lacks the password") {
  SKIP_UNLESS(has_released());
  const Verdict verdict(k130);
  const std::vector<Scenario> scenarios = OutageGenerator::rejections();
  const std::vector<Results> results = execute_outages(scenarios, {k120, k130});

  std::string reported;
  for (std::size_t i = 0; i < scenarios.size(); ++i) {
    const std::string difference = verdict.unintended(scenarios[i], results[i]);
    if (!difference.empty()) reported += describe(scenarios[i]) + difference;
  }
  for (const char* part : {"without the password", "--remind", "before: at once", "after waiting"})
    CHECK_MESSAGE(contains(reported, part), reported);
}

}  // namespace
}  // namespace redlock::test::differential
