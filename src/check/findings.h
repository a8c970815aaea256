// Evaluates whether a server is suitable for locks. Performs no I/O.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/time.h"
#include "base/wall_time.h"
#include "config/config.h"
#include "redis/server_info.h"
#include "redis/tls.h"
#include "redis/url.h"
#include "render/table.h"

namespace redlock::check {

using render::Severity;

/// What a server can deny: the keys of the scratch lock or of --remind, or the key of an arbitrary
/// other lock.
enum class Access { lock, history, record, pause, archive, remind, other_lock };

struct ServerFacts {
  /// The configured URL through which the server was reached.
  redis::Url url;
  /// The server's reply to INFO; empty if that has failed.
  redis::ServerInfo info;
  /// The server's role according to ROLE; empty if that has failed.
  std::string role;
  /// The snapshot setting from CONFIG GET save; nullopt if that has failed.
  std::optional<std::string> snapshots;
  /// The setting appendfsync; empty if it could not be read.
  std::string fsync;
  /// The setting no-appendfsync-on-rewrite; false, which is its default, if it could not be read.
  bool skips_fsync_on_rewrite = false;
  /// Whether the server stores keys other than locks; nullopt if unknown.
  std::optional<bool> has_other_keys;
  /// The error for each tested command that failed, by its name in an ACL, such as `config|get`.
  std::map<std::string, std::string> failures;
  /// The error for a script with each kind of key, which need not come from the ACL, or "".
  std::map<Access, std::string> denials;
  /// Why a listing could not find all keys, even if SCAN works.
  std::optional<redis::Failure> listing_failure;
  /// The replies are not those of a Redis server.
  bool not_redis = false;
  /// Whether the commands were tested. In a cluster, only the owner of the scratch key can.
  bool tried = true;
  /// How far the server's clock is ahead of ours; nullopt if TIME has failed.
  std::optional<Duration> ahead;
  /// Each replica, and how far its clock is ahead of this server's.
  std::vector<std::pair<std::string, Duration>> replica_offsets;
  /// The replicas that could not be used after a failover, and why.
  std::vector<std::pair<std::string, redis::Failure>> unusable_replicas;
  /// The replicas that are not known to be unusable, but could not be checked fully, and why.
  std::vector<std::pair<std::string, std::string>> unchecked_replicas;
  /// The usable replicas that deny SCAN, although the master allows it.
  std::vector<std::string> replicas_without_scan;
  std::vector<Duration> round_trips;
  /// The certificates of the connections to the server and to its replicas.
  redis::Certificates certificates;

  bool in_cluster() const { return url.kind == redis::Url::Kind::cluster; }
  bool has_replicas() const { return info.number("connected_slaves") > 0; }
  /// The server's error for the tested `command`; empty if it has succeeded.
  std::string error_of(const std::string& command) const;
  std::string error_of(Access key) const { return denials.contains(key) ? denials.at(key) : ""; }
  /// The server's errors for the keys of the scratch lock and of --remind.
  std::vector<std::string> key_errors() const;
};

struct Finding {
  Severity severity = Severity::good;
  /// What the finding is about, such as "eviction". These values are part of the JSON output.
  std::string category;
  /// The result and, for a warning or failure, the remedy.
  std::string text;
  /// A server is unavailable, so the same configuration may pass later.
  bool is_outage = false;
};

/// The category for checks that have no result because a request failed.
inline constexpr const char* kIncomplete = "incomplete";

/// Whether `error` is the failure of one request, and says nothing about the permissions, the
/// supported commands or the placement of keys. False for an empty string.
bool is_request_failure(std::string_view error);

/// The name of a key of ServerFacts::failures in a message, such as `CONFIG GET`.
std::string command_name(std::string command);

/// Returns a warning for each certificate that expires soon, or else names the first to expire.
std::vector<Finding> check_certificates(const redis::Certificates& certificates,
                                        const config::Config& config, WallTime now);

/// Evaluates the `facts` about one server.
std::vector<Finding> findings_of(const ServerFacts& facts, const config::Config& config,
                                 WallTime now);

/// Describes the server, as far as known: `redis 7.0.15, master, up for 12d01h, run_id 0a1b2c3d`.
std::string summary_of(const ServerFacts& facts);

}  // namespace redlock::check
