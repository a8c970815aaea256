// For --check: finds the jobs that are paused on only some servers of a quorum.
#include <fmt/format.h>

#include <map>
#include <optional>
#include <string>

#include "base/printable.h"
#include "check/check.h"
#include "inspect/job_text.h"
#include "job/scan_keys.h"
#include "report/format.h"
#include "store/keys.h"
#include "store/lock_status.h"

namespace redlock::check {
namespace {

/// The most SCAN calls for each master. One call covers 1,000 to 10,000 keys; see ScanCount.
constexpr std::size_t kMaxPauseScans = 100;

/// Pause keys by the name of their job.
using PauseKeys = std::map<std::string, std::string>;

class PauseScan : public job::KeyScan {
 public:
  PauseScan(const config::Config& config, job::Progress* progress, std::size_t index)
      : KeyScan("*:pause{*}:fence", "--check", config.servers.urls[index], *progress),
        prefix_(config.lock.prefix) {
    limit_scans(kMaxPauseScans);
  }

  PauseKeys found;

 private:
  void on_key(const std::string& key) override {
    const std::optional<LockKey> lock = store::lock_of_auxiliary_key(key, prefix_);
    if (!lock || key != store::pause_key(*lock)) return;
    if (const auto name = store::name_of(lock->get(), prefix_)) found[*name] = key;
  }

  const std::string prefix_;
};

/// Reads each job's pause key on one server. A scan may be incomplete, so it proves no absence.
class PauseRead : public client::Pipeline {
 public:
  PauseRead(const PauseKeys& keys, std::size_t /*index*/) : Pipeline(Routing::follow) {
    for (const auto& entry : keys) {
      send(store::single_key_status_command(entry.second),
           [this, name = entry.first](const redis::Reply& reply) {
             if (const auto status = store::parse_lock_status(reply)) {
               is_paused[name] = status->pause.has_value();
             } else {
               error = redis::classify_unexpected(reply);
             }
           });
    }
  }

  /// Whether each job, by name, is paused here. Omits the jobs that could not be read.
  std::map<std::string, bool> is_paused;
  std::optional<redis::Failure> error;
};

}  // namespace

std::vector<Finding> check_pauses(const config::Config& config, client::BatchClient& client,
                                  const std::vector<std::vector<redis::Endpoint>>& masters,
                                  Log& log) {
  if (masters.size() == 1) return {};

  std::vector<Finding> findings;
  const auto report_failure = [&findings](const auto& query) {
    const std::optional<redis::Failure>& error = query.failure ? query.failure : query.error;
    if (!error) return;
    findings.push_back({report::Severity::warning, kIncomplete,
                        fmt::format("{}: the search for leftover pauses did not finish: {}; use "
                                    "--status for each job",
                                    query.server, report::strip_trailing_period(error->reason))});
  };

  job::Progress progress(log);
  PauseKeys keys;
  for (std::size_t i = 0; i < masters.size(); ++i) {
    for (PauseScan& scan : client.query_nodes<PauseScan>(i, masters[i], config, &progress)) {
      report_failure(scan);
      keys.merge(scan.found);
    }
  }
  if (keys.empty()) return findings;

  std::map<std::string, job::PauseSpread> jobs;
  for (std::size_t i = 0; i < masters.size(); ++i) {
    if (masters[i].empty()) continue;
    for (const PauseRead& read : client.query_nodes<PauseRead>(i, {masters[i].front()}, keys)) {
      report_failure(read);
      for (const auto& [name, is_paused] : read.is_paused)
        jobs[name].add(config.servers.urls[i].display(), is_paused);
    }
  }

  for (const auto& [name, spread] : jobs) {
    if (!spread.is_partial()) continue;
    findings.push_back({report::Severity::warning, "pause",
                        printable(name) + ": " + inspect::partial_pause_text(spread)});
  }
  return findings;
}

}  // namespace redlock::check
