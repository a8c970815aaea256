// Iterates over the keys of all masters with SCAN.
#pragma once

#include <cstddef>
#include <list>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "config/config.h"
#include "inspect/pipeline.h"
#include "redis/query_client.h"

namespace redlock::inspect {

class KeyScan : public Pipeline {
 public:
  /// Adds to `nodes` the masters that may have received keys from this one and are not among the
  /// `scanned`, or were scanned too early.
  void add_rescan_nodes(const std::vector<redis::Endpoint>& scanned,
                        std::vector<redis::Endpoint>& nodes) const;
  /// Logs why the scan for `option` is incomplete. Returns the exit status: `code`, unless that is
  /// 0 and the scan has failed.
  int report_errors(const char* option, int code, Log& log) const;

 protected:
  /// `patterns` use the syntax of SCAN MATCH. If there are none, nothing is scanned.
  KeyScan(std::vector<std::string> patterns, bool in_cluster);

  /// May be called repeatedly for a key. Returns whether it has stored a new entry.
  virtual bool on_key(const std::string& key) = 0;

 private:
  void finish_batch() final;
  void fail(core::Outcome error);
  void on_scan_reply(const redis::Reply& reply);

  /// The remaining patterns, the current one last.
  std::vector<std::string> patterns_;
  std::string cursor_ = "0";
  /// The cursors seen for this pattern; a repeated one means an endless scan.
  std::set<std::string> cursors_;
  std::size_t bytes_ = 0;
  std::optional<core::Outcome> error_;
  const char* permission_ = "+scan";
  /// The server is a cluster node, but the URL is not a cluster URL.
  bool is_partial_ = false;
  /// CLUSTER SLOTS and CLUSTER NODES, before and after the scan.
  redis::Reply slots_before_;
  redis::Reply slots_after_;
  redis::Reply nodes_after_;
};

/// Runs a `Scan(config, deployment)` on all masters. A migrated key can be missed on both nodes, so
/// the target is scanned again after the source. A deployment can therefore report a key twice.
template <class Scan>
std::list<Scan> scan_masters(const config::Config& config, redis::QueryClient& client) {
  std::list<Scan> scans = client.query<Scan>(redis::Scope::masters, config);
  std::vector<redis::Endpoint> scanned;
  scanned.reserve(scans.size());
  for (const Scan& scan : scans) scanned.push_back(scan.endpoint);
  std::vector<std::vector<redis::Endpoint>> rescan(config.servers.urls.size());
  for (const Scan& scan : scans) scan.add_rescan_nodes(scanned, rescan[scan.deployment]);
  for (std::size_t i = 0; i < rescan.size(); ++i) {
    scans.splice(scans.end(), client.query_nodes<Scan>(i, rescan[i], config));
  }
  return scans;
}

inline bool is_cluster(const config::Config& config, std::size_t deployment) {
  return config.servers.urls[deployment].kind == redis::Url::Kind::cluster;
}

/// Converts a shell glob for Redis, where a negated set starts with ^ instead of !.
std::string redis_glob(std::string glob);

}  // namespace redlock::inspect
