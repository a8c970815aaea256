// Whatever worked in a released version still works. Generated command lines and server states go
// to each release and to this version, and what a caller can observe must agree.
// differential/intended.h lists the exceptions.
#include <doctest/doctest.h>

#include <cstdlib>
#include <list>
#include <map>
#include <string>
#include <vector>

#include "e2e/differential/generator.h"
#include "e2e/differential/host.h"
#include "e2e/differential/intended.h"
#include "support/test_size.h"

TEST_SUITE_BEGIN("released_differential");

namespace redlock::test::differential {
namespace {

/// The observations of each step, by version.
using Results = std::map<Version, std::vector<Observation>>;

std::string describe(const Scenario& scenario) {
  std::string text = "\nservers: " + name_of(scenario.servers) + "\n";
  for (const Job& job : scenario.jobs) {
    text += "job '" + job.name + "': " + name_of(job.past) + ", by " + name_of(job.writer) + ", " +
            std::to_string(job.days_ago) + " days ago\n";
  }
  if (scenario.holder) text += "holder: " + Invocation(*scenario.holder, {"URL"}).text() + "\n";
  for (const Step& step : scenario.steps) text += "$ " + Invocation(step, {"URL"}).text() + "\n";
  return text;
}

class Fixture {
 public:
  Fixture() {
    for (const Version version : {k010, k010b, k100, k110, k120, Version::current})
      hosts_.emplace_back(version);
  }

  const std::vector<Intended> intended = intended_differences();

  /// Reports what `find_fault` returns for the results of `scenario`. An execution can differ by
  /// chance: a short timeout expires on a busy machine, or a pid equals another number in the
  /// output. A change of behavior appears every time, so only that is reported.
  template <class FindFault>
  void check(const Scenario& scenario, FindFault find_fault) {
    std::string fault;
    for (int execution = 0; execution < 3; ++execution) {
      fault = find_fault(execute(scenario));
      if (fault.empty()) break;
    }
    CHECK_MESSAGE(fault.empty(), describe(scenario), fault);
  }

  /// The differences from `release` that no intended one, other than `ignored`, explains.
  std::string unintended(const Scenario& scenario, const Results& results, Version release,
                         const Intended* ignored = nullptr) const {
    const std::vector<Observation>& current = results.at(Version::current);
    for (std::size_t i = 0; i < scenario.steps.size(); ++i) {
      Comparison comparison{scenario, scenario.steps[i], results.at(release)[i], current[i]};
      if (i > 0) {
        comparison.previous = &scenario.steps[i - 1];
        comparison.previous_result = &current[i - 1];
      }
      for (const Intended& entry : intended) {
        if (!comparison.diverged && &entry != ignored && release >= entry.first &&
            release <= entry.last)
          entry.allow(comparison);
      }
      if (const std::string found = comparison.differences(); !found.empty())
        return "step " + std::to_string(i + 1) + " differs from " + name_of(release) + ": " + found;
      if (comparison.diverged) break;
    }
    return "";
  }

  /// The same for the latest release that has any.
  std::string unintended(const Scenario& scenario, const Results& results) const {
    for (const Version release : {k120, k110, k100, k010b, k010}) {
      if (!results.contains(release)) break;
      if (std::string found = unintended(scenario, results, release); !found.empty()) return found;
    }
    return "";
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
  // The default is fixed, because about one seed in 25 reaches a harmless difference of an earlier
  // release that intended.h does not list yet. Try other seeds before a release.
  const char* const seed = std::getenv("DIFFERENTIAL_SEED");
  Generator generator(seed == nullptr ? 1 : std::stoull(seed));
  for (int count = full_or_quick(250, 50); count > 0; --count) {
    const Scenario scenario = generator.next();
    fixture.check(scenario,
                  [&](const Results& results) { return fixture.unintended(scenario, results); });
  }
}

TEST_CASE("each intended difference from a released version exists") {
  SKIP_UNLESS(has_released());
  Fixture fixture;
  for (const Intended& entry : fixture.intended) {
    INFO(std::string(entry.reason));
    REQUIRE(entry.example.oldest <= entry.last);
    fixture.check(entry.example, [&](const Results& results) {
      std::string fault = fixture.unintended(entry.example, results);
      for (const auto& [release, steps] : results) {
        if (release >= entry.first && release <= entry.last &&
            fixture.unintended(entry.example, results, release, &entry).empty())
          fault += "the entry is not needed for " + name_of(release) + "\n";
      }
      return fault;
    });
  }
}

}  // namespace
}  // namespace redlock::test::differential

TEST_SUITE_END();
