// Finds the differences between the two versions that intended.h does not explain.
#pragma once

#include <cstdint>
#include <cstdlib>
#include <map>
#include <string>
#include <vector>

#include "e2e/compatibility/differential/host.h"
#include "e2e/compatibility/differential/intended.h"

namespace redlock::test::differential {

/// The observations of each step, by version.
using Results = std::map<Version, std::vector<Observation>>;

/// An execution can differ by chance: a short timeout expires on a busy machine, or a pid equals
/// another number in the output. A change of behavior appears in each of this many executions.
constexpr int kExecutions = 3;

/// The default is fixed, because another seed can reach a harmless difference that intended.h does
/// not list yet. Try other seeds before a release.
inline std::uint64_t differential_seed() {
  const char* const seed = std::getenv("DIFFERENTIAL_SEED");
  return seed == nullptr ? 1 : std::stoull(seed);
}

inline std::string describe(const Scenario& scenario) {
  std::string text = "\nservers: " + name_of(scenario.servers) + "\n";
  if (scenario.outage) text += "outage: " + scenario.outage->text() + "\n";
  for (const Job& job : scenario.jobs) {
    text += "job '" + job.name + "': " + name_of(job.past) + ", " + std::to_string(job.days_ago) +
            " days ago\n";
  }
  if (scenario.holder) text += "holder: " + Invocation(*scenario.holder, {"URL"}).text() + "\n";
  for (const Step& step : scenario.steps) text += "$ " + Invocation(step, {"URL"}).text() + "\n";
  return text;
}

/// Each method returns a description of the fault, or an empty string.
class Verdict {
 public:
  const std::vector<Intended>& intended() const { return intended_; }

  /// The differences that no intended one, other than `ignored`, explains.
  std::string unintended(const Scenario& scenario, const Results& results,
                         const Intended* ignored = nullptr) const {
    for (std::size_t i = 0; i < scenario.steps.size(); ++i) {
      Comparison comparison{scenario, scenario.steps[i], results.at(Version::previous)[i],
                            results.at(Version::current)[i]};
      // Each version has its own number and help text.
      if (scenario.steps[i].has_any({"--version", "--help"}))
        comparison.old.output = comparison.now.output;
      // The previous release starts first, so it can give up even if both have the same limit.
      if (comparison.old.was_outage_prolonged) comparison.allow_longer_wait();
      for (const Intended& entry : intended_) {
        if (!comparison.diverged && &entry != ignored) entry.allow(comparison);
      }

      if (const std::string found = comparison.differences(); !found.empty())
        return "step " + std::to_string(i + 1) + " differs from the previous release: " + found;
      if (comparison.diverged) break;
    }
    return "";
  }

  /// The same for the example of `entry`, which must also need that entry.
  std::string example_fault(const Intended& entry, const Results& results) const {
    if (unintended(entry.example, results, &entry).empty()) return "the entry is not needed\n";
    return unintended(entry.example, results);
  }

 private:
  std::vector<Intended> intended_ = intended_differences();
};

}  // namespace redlock::test::differential
