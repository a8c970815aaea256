#include "support/chaos/record.h"

#include <algorithm>

namespace redlock::chaos {
namespace {

/// A lease may still be lost after the outage, until replies from the recovered majority arrive.
bool affected_by(const RunRecord& run, const Outage& outage, std::int64_t ttl) {
  return run.started <= outage.until + ttl && run.ended >= outage.from;
}

bool contains(const std::vector<std::string>& list, const std::string& one) {
  return std::ranges::contains(list, one);
}

std::vector<std::string> list_of(const std::string& violation) {
  if (violation.empty()) return {};
  return {violation};
}

}  // namespace

const std::string kNormalExit = "exit 11";
const std::string kLeaseLostExit = "exit 122";

std::vector<std::string> overlaps(const Record& record) {
  return list_of(test::overlap(record.log));
}

std::vector<std::string> fencing_violations(const Record& record) {
  return list_of(test::fencing_violation(record.log));
}

std::vector<std::string> lease_overruns(const Record& record) {
  std::vector<std::string> found;
  for (const Outage& outage : record.outages) {
    const std::int64_t end = outage.from + record.ttl;
    for (const test::JobRecord& stamp : record.log) {
      if (stamp.at < end || stamp.at >= outage.until) continue;
      found.push_back("run " + stamp.run + " was alive (" + stamp.what + ") " +
                      std::to_string((stamp.at - end) / 1'000'000) +
                      " ms after the last lease granted before an outage had expired");
      break;
    }
  }
  return found;
}

std::vector<std::string> unexpected_exits(const Record& record) {
  std::vector<std::string> found;
  for (const RunRecord& run : record.runs) {
    if (run.termination == kNormalExit || contains(run.allowed_exits, run.termination)) continue;
    const bool outage =
        std::any_of(record.outages.begin(), record.outages.end(),
                    [&](const Outage& one) { return affected_by(run, one, record.ttl); });
    if (run.termination == kLeaseLostExit && outage) continue;
    found.push_back("run " + run.name + " ended unexpectedly with " + run.termination + ": " +
                    run.err);
  }
  return found;
}

std::vector<std::string> violations(const Record& record) {
  std::vector<std::string> all;
  for (const auto& check : {overlaps, fencing_violations, lease_overruns, unexpected_exits}) {
    const std::vector<std::string> found = check(record);
    all.append_range(found);
  }
  return all;
}

}  // namespace redlock::chaos
