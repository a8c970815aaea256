// What is good, doubtful and wrong about a server for locks, by the facts alone.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/time.h"
#include "config/config.h"
#include "redis/server_info.h"
#include "report/table.h"

namespace redlock::inspect {

/// What a server let us see.
struct ServerFacts {
  /// Empty when INFO is forbidden.
  redis::ServerInfo info;
  /// Our user there; empty: the server's default user.
  std::string user;
  /// Its address, such as localhost, means another server on each host.
  bool is_local = false;
  /// The URL says that it is a node of a cluster.
  bool in_cluster = false;
  /// As ROLE calls it; empty when that is forbidden.
  std::string role;
  /// What CONFIG GET save says; nullopt when that is forbidden.
  std::optional<std::string> snapshots;
  /// Whether keys that are no locks live there; nullopt when that cannot be seen.
  std::optional<bool> serves_others;
  /// Commands that the lock uses and that failed, with the server's words.
  std::map<std::string, std::string> failures;
  /// The error by which it rejects the keys of a run, and that for the key of the history alone;
  /// empty if it accepts them.
  std::string keys_error;
  std::string history_error;
  /// It does not answer as a server for locks does.
  bool is_odd = false;
  /// Whether the lock's commands could be tried: in a cluster only one node has the keys for that.
  bool tried = true;
  /// How far its clock is ahead of ours.
  std::optional<Duration> ahead;
  /// Its replicas, and how far their clocks are ahead of its own.
  std::vector<std::pair<std::string, Duration>> replicas_ahead;
  /// The replicas that could not be used after a failover, and why.
  std::vector<std::pair<std::string, core::Outcome>> unusable_replicas;
  std::vector<Duration> round_trips;
  /// In seconds since the epoch; nullopt without TLS.
  std::optional<std::int64_t> certificate_ends;
};

struct Finding {
  report::Tone tone = report::Tone::good;
  /// One word or two.
  std::string about;
  /// What was found and, if it is not good, what to do about it.
  std::string text;
};

/// Whether no lock can be held without this command, which is in lower case.
bool is_required(std::string_view command);

/// `now`: seconds since the epoch.
std::vector<Finding> findings_of(const ServerFacts& facts, const config::Config& config,
                                 std::int64_t now);

/// `redis 7.0.15, master, up for 12d01h`, as far as known.
std::string summary_of(const ServerFacts& facts);

}  // namespace redlock::inspect
