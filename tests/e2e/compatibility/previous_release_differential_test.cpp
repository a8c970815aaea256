// Whatever worked in the previous release still works. Generated command lines and server states go
// to both versions, and what a caller can observe must agree. differential/intended.h lists the
// exceptions.
#include <doctest/doctest.h>

#include <list>
#include <string>
#include <vector>

#include "e2e/compatibility/differential/generator.h"
#include "e2e/compatibility/differential/host.h"
#include "e2e/compatibility/differential/verdict.h"
#include "support/runner/test_size.h"

namespace redlock::test::differential {
namespace {

class Fixture {
 public:
  Fixture() {
    for (const Version version : kBothVersions) hosts_.emplace_back(version);
  }

  /// Reports what `find_fault` returns for the results of `scenario` in every execution.
  template <class FindFault>
  void check(const Scenario& scenario, FindFault find_fault) {
    INFO(describe(scenario));
    std::string fault;
    for (int execution = 0; execution < kExecutions; ++execution) {
      fault = find_fault(execute(scenario));
      if (fault.empty()) break;
    }
    CHECK_MESSAGE(fault.empty(), fault);
  }

 private:
  /// The versions run at the same time, because some steps wait for a timeout.
  Results execute(const Scenario& scenario) {
    const std::vector<StoredKey> keys = stored_.keys_of(scenario.jobs);
    const std::time_t now = std::time(nullptr);
    for (Host& host : hosts_) host.prepare(scenario, keys, now);
    Results results;
    for (const Step& step : scenario.steps) {
      for (Host& host : hosts_) host.start(step);
      for (Host& host : hosts_) host.release();
      for (Host& host : hosts_) results[host.version()].push_back(host.finish(step));
    }
    return results;
  }

  StoredJobs stored_;
  std::list<Host> hosts_;
};

TEST_CASE("generated command lines have the same results as in the previous release") {
  SKIP_UNLESS(has_previous_release());
  Fixture fixture;
  const Verdict verdict;
  Generator generator(differential_seed());
  for (int count = full_or_quick(250, 50); count > 0; --count) {
    const Scenario scenario = generator.next();
    fixture.check(scenario,
                  [&](const Results& results) { return verdict.unintended(scenario, results); });
  }
}

TEST_CASE("--version, --help and the example of each intended difference end as expected") {
  SKIP_UNLESS(has_previous_release());
  Fixture fixture;
  const Verdict verdict;
  const Scenario information{.steps = {{{{"--version"}}}, {{{"--help"}}}}};
  fixture.check(information,
                [&](const Results& results) { return verdict.unintended(information, results); });

  for (const Intended& entry : verdict.intended()) {
    INFO(std::string(entry.reason));
    // previous_release_outage_test.cpp checks those with an outage.
    if (entry.example.outage) continue;

    fixture.check(entry.example,
                  [&](const Results& results) { return verdict.example_fault(entry, results); });
  }
}

}  // namespace
}  // namespace redlock::test::differential
