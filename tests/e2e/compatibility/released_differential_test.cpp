// Whatever worked in a released version still works. Generated command lines and server states go
// to each release and to this version, and what a caller can observe must agree.
// differential/intended.h lists the exceptions.
#include <doctest/doctest.h>

#include <list>
#include <string>
#include <vector>

#include "e2e/compatibility/differential/generator.h"
#include "e2e/compatibility/differential/host.h"
#include "e2e/compatibility/differential/verdict.h"
#include "support/test_size.h"

namespace redlock::test::differential {
namespace {

class Fixture {
 public:
  Fixture() {
    for (const Version version : versions_since("0.1.0"_v)) hosts_.emplace_back(version);
  }

  /// Reports what `find_fault` returns for the results of `scenario` in every execution.
  template <class FindFault>
  void check(const Scenario& scenario, FindFault find_fault) {
    std::string fault;
    for (int execution = 0; execution < kExecutions; ++execution) {
      fault = find_fault(execute(scenario));
      if (fault.empty()) break;
    }
    CHECK_MESSAGE(fault.empty(), describe(scenario), fault);
  }

 private:
  /// The versions run at the same time, because some steps wait for a timeout.
  Results execute(const Scenario& scenario) {
    std::vector<Host*> hosts;
    for (Host& host : hosts_) {
      if (host.version() >= scenario.oldest) hosts.push_back(&host);
    }
    const std::vector<StoredKey> keys = stored_.keys_of(scenario.jobs);
    const std::time_t now = std::time(nullptr);
    for (Host* host : hosts) host->prepare(scenario, keys, now);
    Results results;
    for (const Step& step : scenario.steps) {
      for (Host* host : hosts) host->start(step);
      for (Host* host : hosts) host->release();
      for (Host* host : hosts) results[host->version()].push_back(host->finish(step));
    }
    return results;
  }

  StoredJobs stored_;
  std::list<Host> hosts_;
};

TEST_CASE("generated command lines have the same results as in each released version") {
  SKIP_UNLESS(has_released());
  Fixture fixture;
  const Verdict verdict;
  Generator generator(differential_seed());
  for (int count = full_or_quick(250, 50); count > 0; --count) {
    const Scenario scenario = generator.next();
    fixture.check(scenario,
                  [&](const Results& results) { return verdict.unintended(scenario, results); });
  }
}

TEST_CASE("--version and --help end as in each released version") {
  SKIP_UNLESS(has_released());
  const Scenario scenario{.oldest = "1.0.0"_v, .steps = {{{{"--version"}}}, {{{"--help"}}}}};
  Fixture().check(scenario,
                  [&](const Results& results) { return Verdict().unintended(scenario, results); });
}

TEST_CASE("each intended difference from a released version exists") {
  SKIP_UNLESS(has_released());
  Fixture fixture;
  const Verdict verdict;
  for (const Intended& entry : verdict.intended()) {
    INFO(std::string(entry.reason));
    const Requirement comparable = has_release_between(entry.first, entry.last);
    if (!comparable.met) report_skip(comparable);
    // released_differential_outage_test.cpp checks those with an outage.
    if (!comparable.met || entry.example.outage) continue;

    REQUIRE(entry.example.oldest <= entry.last);
    fixture.check(entry.example,
                  [&](const Results& results) { return verdict.example_fault(entry, results); });
  }
}

}  // namespace
}  // namespace redlock::test::differential
