#include "inspect/findings.h"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>

#include "base/duration.h"
#include "base/printable.h"
#include "base/text.h"
#include "redis/error_reply.h"
#include "redis/lock_text.h"
#include "report/format.h"

namespace redlock::inspect {
namespace {

/// Optional permissions, and the effect of missing them.
struct OptionalPermission {
  const char* commands;
  const char* effect;
};
constexpr OptionalPermission kOptionalPermissions[] = {
    {"zadd zrange zrank zrem publish subscribe unsubscribe",
     "waiters poll instead of being notified"},
    {"role", "a lagging replica cannot be distinguished from a master that lost the key"},
    {"info", "--min-uptime and the detection of duplicate servers do not work"},
    {"cluster", "there is no fallback if the nodes in the URL fail"},
};
/// AOF must be enabled at run time. If it is first enabled in the configuration file, the server
/// loads an empty AOF instead of its snapshot.
constexpr const char* kAppendOnly =
    "in redis-cli: CONFIG SET appendonly yes; then, as soon as INFO persistence shows "
    "aof_rewrite_in_progress:0 and aof_rewrite_scheduled:0, CONFIG REWRITE (enabling it only in "
    "the configuration file can lose all data at the next start)";
/// Appended to advice to change the settings, if the server refuses CONFIG.
constexpr const char* kConfigDenied =
    " (CONFIG is denied for this user; use an administrator account or the service's settings)";
constexpr std::string_view kRequiredCommands[] = {"eval",    "get", "set", "pttl",
                                                  "pexpire", "del", "wait"};

class ServerChecks {
 public:
  ServerChecks(const ServerFacts& facts, const config::Config& config, std::int64_t now)
      : facts_(facts), config_(config), now_(now) {}

  std::vector<Finding> all() {
    if (facts_.not_redis) {
      add(report::Severity::bad, "answers",
          "invalid Redis protocol reply; check the host and port");
      return std::move(findings_);
    }
    check_role();
    check_address();
    if (facts_.tried) check_permissions();
    if (!facts_.failures.contains("eval")) check_keys();
    if (!facts_.info.empty()) {
      check_eviction();
      check_persistence();
      check_uptime();
      check_replica_count();
    } else {
      add(report::Severity::warning, "settings",
          "INFO is denied: cannot check eviction, persistence and uptime; allow it in the ACL "
          "(+info), "
          "or check them manually");
    }
    check_clock();
    check_replica_access();
    check_replica_clocks();
    check_latency();
    check_certificate();
    return std::move(findings_);
  }

 private:
  void add(report::Severity tone, std::string category, std::string text) {
    findings_.push_back({tone, std::move(category), std::move(text)});
  }

  std::string user() const { return facts_.user.empty() ? "default" : facts_.user; }

  void check_role() {
    if (!facts_.in_cluster && facts_.info.number("cluster_enabled") == 1) {
      add(report::Severity::bad, "role",
          "the server is a Redis Cluster node; use redis+cluster://HOST:PORT");
    }
    const std::string role = facts_.role.empty() ? facts_.info.field("role") : facts_.role;
    if (role == "slave") {
      add(report::Severity::bad, "role",
          "the server is a replica; use the address of its master, or redis+sentinel://");
    } else if (role == "active-replica") {
      add(report::Severity::bad, "role",
          "several masters accept writes, and each can grant the lock; disable active-replica, or "
          "use the same master on all hosts");
    } else if (role == "sentinel") {
      add(report::Severity::bad, "role",
          "the server is a Sentinel; use redis+sentinel://HOST:PORT/MASTER");
    }
  }

  /// If each host uses its own server, nothing fails but there is no mutual exclusion.
  void check_address() {
    if (!facts_.is_local) return;
    add(report::Severity::warning, "address",
        "local address; other hosts must connect to this same server by its host name");
  }

  /// The ACL SETUSER rule that fixes this error of `command`. It omits permissions that the user
  /// has, because Redis rejects a pattern that a wider one covers.
  std::string acl_rule_for(const std::string& command, const std::string& error_text) const {
    const std::string locks = redis::escape_pattern(config_.lock.prefix);
    if (error_text.find("channel") != std::string::npos) return fmt::format(" &{{{}*", locks);
    if (error_text.find(" key") != std::string::npos) return fmt::format(" ~{0}* ~{{{0}*", locks);
    // Without EVAL none of the others could be tried.
    if (command == "eval") return " +eval +get +set +pttl +pexpire +del";
    return " +" + command;
  }

  static void add_rule(std::string& rules, const std::string& rule) {
    if (rules.find(rule) == std::string::npos) rules += rule;
  }

  void check_permissions() {
    std::string missing;
    for (const std::string_view command : kRequiredCommands) {
      const auto failure = facts_.failures.find(std::string(command));
      if (failure == facts_.failures.end()) continue;
      const redis::ParsedReply parsed = redis::classify_error(failure->second);
      if (parsed.follow_up == redis::FollowUp::simplify_script) {
        add(report::Severity::warning, "scripts",
            fmt::format("--slots does not work on this server, and waiters poll: {}",
                        parsed.outcome.reason));
        return;
      }
      if (redis::is_denied_by_acl(failure->second)) {
        add_rule(missing, acl_rule_for(failure->first, failure->second));
      } else {
        add(report::Severity::bad, "locks",
            fmt::format("cannot be acquired now: {}", redis::server_error_text(failure->second)));
        return;
      }
    }
    if (!missing.empty()) {
      add(report::Severity::bad, "rights",
          fmt::format("missing permissions: ACL SETUSER {}{}", user(), missing));
    }
    bool has_optional = true;
    for (const OptionalPermission& permission : kOptionalPermissions)
      has_optional = check_optional(permission) && has_optional;
    if (!missing.empty() || !has_optional || redis::is_key_denied(facts_.record_error)) return;
    add(report::Severity::good, "rights",
        facts_.unusable_replicas.empty() ? "complete" : "sufficient on this node");
  }

  void check_keys() {
    if (!facts_.keys_error.empty()) {
      add(report::Severity::bad, "keys", redis::classify_error(facts_.keys_error).outcome.reason);
    } else if (!facts_.history_error.empty()) {
      add(report::Severity::warning, "history",
          fmt::format("runs are not recorded: {}; see RIGHTS in redlock-run-servers(7)",
                      redis::server_error_text(facts_.history_error)));
    }
    if (facts_.keys_error.empty() && !facts_.record_error.empty()) report_record_error();
  }

  void report_record_error() {
    std::string text = "--schedule and --once-for cannot access their record: " +
                       redis::classify_error(facts_.record_error).outcome.reason;
    if (redis::is_denied_by_acl(facts_.record_error)) {
      const LockKey pattern(redis::escape_pattern(config_.lock.prefix) + "*");
      text +=
          fmt::format("; allow it with ACL SETUSER {} ~{}", user(), redis::occurrence_key(pattern));
    }
    add(config_.lock.occurrence.exists() ? report::Severity::bad : report::Severity::warning,
        "occurrences", std::move(text));
  }

  bool check_optional(const OptionalPermission& permission) {
    std::string missing;
    std::string_view rest = permission.commands;
    while (!rest.empty()) {
      const std::string command(take_field(rest, " "));
      const auto failure = facts_.failures.find(command);
      if (failure != facts_.failures.end())
        add_rule(missing, acl_rule_for(command, failure->second));
    }
    if (missing.empty()) return true;
    add(report::Severity::warning, "rights",
        fmt::format("without{}: {}", missing, permission.effect));
    return false;
  }

  std::string config_hint() const { return facts_.snapshots ? "" : kConfigDenied; }

  /// On a cache noeviction would make every write of its application fail when memory is full.
  std::string eviction_remedy() const {
    if (!facts_.has_other_keys) {
      return "use a server that is not a cache, and set its maxmemory-policy to noeviction";
    }
    if (*facts_.has_other_keys) return "it is used as a cache, so use another server for locks";
    return "it stores only locks, so run in redis-cli: CONFIG SET maxmemory-policy noeviction, and "
           "CONFIG REWRITE" +
           config_hint();
  }

  void check_eviction() {
    const std::string policy = facts_.info.field("maxmemory_policy");
    const std::int64_t max_memory = facts_.info.number("maxmemory");
    if (facts_.info.may_evict()) {
      return add(report::Severity::warning, "eviction",
                 fmt::format("{}: the server may evict locks when its memory is full{}; {}", policy,
                             config_.lock.occurrence.exists()
                                 ? ", and a job can run again if its occurrence record is evicted"
                                 : "",
                             eviction_remedy()));
    }
    if (policy.empty()) return;
    if (max_memory == 0 && policy != "noeviction") {
      return add(report::Severity::good, "eviction",
                 policy + ", but memory is not limited (maxmemory)");
    }
    const bool nearly_full =
        max_memory > 0 && facts_.info.number("used_memory") > max_memory / 10 * 9;
    add(nearly_full ? report::Severity::warning : report::Severity::good, "eviction",
        nearly_full ? "none, but memory is nearly full, and a full server cannot grant locks; "
                      "raise maxmemory"
                    : "none");
  }

  void check_persistence() {
    if (facts_.info.field("aof_enabled") == "1") {
      return add(report::Severity::good, "persistence", "AOF is enabled (appendonly)");
    }
    const bool snapshots = facts_.snapshots && !facts_.snapshots->empty();
    const char* const setting = snapshots          ? "snapshots only"
                                : facts_.snapshots ? "none"
                                                   : "AOF disabled, snapshot setting unknown";
    const bool covers_ttl = config_.lock.min_uptime >= config_.lock.timing.ttl;
    // --min-uptime protects a lease, but not a record.
    if (config_.lock.occurrence.exists()) {
      return add(report::Severity::warning, "persistence",
                 fmt::format("{}: after a crash, {}a job can run again if no server still has its "
                             "occurrence record; run {}",
                             setting, covers_ttl ? "" : "a held lock can be acquired again, and ",
                             kAppendOnly + config_hint()));
    }
    if (covers_ttl) {
      return add(report::Severity::good, "persistence",
                 "not needed for running jobs, because a restarted server is excluded from the "
                 "quorum for one ttl; for --schedule, --once-for, --once-per and --min-hold, "
                 "enable it in redis-cli, not in the "
                 "configuration file: see PERSISTENCE in redlock-run-limits(7)");
    }
    add(report::Severity::warning, "persistence",
        fmt::format("{}: after a crash, a held lock can be acquired again; use --min-uptime {} on "
                    "all hosts, or run {}",
                    setting, printable(config_.lock.timing.ttl), kAppendOnly + config_hint()));
  }

  void check_uptime() {
    const Duration up = Duration::seconds(facts_.info.number("uptime_in_seconds"));
    if (up >= config_.lock.min_uptime) return;
    add(report::Severity::warning, "uptime",
        fmt::format("started {} ago; excluded from the quorum for new locks until its uptime is {} "
                    "(--min-uptime)",
                    format_duration(up), format_duration(config_.lock.min_uptime)));
  }

  void check_replica_count() {
    const std::int64_t replicas = facts_.info.number("connected_slaves");
    if (replicas < config_.servers.wait_replicas) {
      add(report::Severity::bad, "replicas",
          fmt::format(
              "{} of the {} that --wait-replicas requires; start more replicas, or lower the value",
              replicas, config_.servers.wait_replicas));
    }
  }

  void check_replica_access() {
    for (const auto& [replica, failure] : facts_.unusable_replicas) {
      const char* const remedy = failure.reply_code == core::ReplyCode::refused
                                     ? "ACLs are not replicated, so set up the user, password and "
                                       "certificates on every node"
                                     : "make it reachable from this host";
      add(report::Severity::warning, "replica",
          fmt::format("{}: {}; a failover to it would stop running jobs; {}", replica,
                      report::strip_trailing_period(failure.reason), remedy));
    }
  }

  /// Master and replicas expire a key at the same time of day, each by its own clock.
  void check_replica_clocks() {
    for (const auto& [replica, ahead] : facts_.replica_offsets) {
      const Duration offset = std::max(ahead, Duration() - ahead);
      if (offset < Duration::seconds(1)) continue;
      add(report::Severity::warning, "clock",
          fmt::format("replica {} is {} {}: after a failover to it, locks expire {} by that "
                      "amount; use NTP on both",
                      replica, format_duration(offset), ahead > Duration() ? "ahead" : "behind",
                      ahead > Duration() ? "early" : "late"));
    }
  }

  void check_clock() {
    if (!facts_.ahead) return;
    const Duration offset = *facts_.ahead < Duration() ? Duration() - *facts_.ahead : *facts_.ahead;
    if (offset < Duration::seconds(1))
      return add(report::Severity::good, "clock", "in sync with this host");
    add(report::Severity::warning, "clock",
        fmt::format("{} {} this host: harmless for locks, but use NTP on both",
                    format_duration(offset), *facts_.ahead < Duration() ? "behind" : "ahead of"));
  }

  void check_latency() {
    if (facts_.round_trips.empty()) return;
    std::vector<Duration> sorted = facts_.round_trips;
    std::sort(sorted.begin(), sorted.end());
    const auto ms = [](Duration span) { return static_cast<double>(span.ns()) / 1e6; };
    const Duration worst = sorted.back();
    const std::string text = fmt::format("round trip: median {:.2f} ms, max {:.2f} ms ({} samples)",
                                         ms(sorted[sorted.size() / 2]), ms(worst), sorted.size());
    if (worst * 2 < config_.lock.timing.node_timeout)
      return add(report::Severity::good, "distance", text);
    add(report::Severity::warning, "distance",
        fmt::format("{}: near the node timeout of {}; raise --ttl or --node-timeout", text,
                    format_duration(config_.lock.timing.node_timeout)));
  }

  void check_certificate() {
    if (!facts_.certificate_expiry) return;
    constexpr std::int64_t kDay = 86'400;
    const std::int64_t days = (*facts_.certificate_expiry - now_) / kDay;
    add(days < 14 ? report::Severity::warning : report::Severity::good, "certificate",
        fmt::format("expires in {} days{}", days, days < 14 ? ": renew it" : ""));
  }

  const ServerFacts& facts_;
  const config::Config& config_;
  const std::int64_t now_;
  std::vector<Finding> findings_;
};

}  // namespace

bool is_required(std::string_view command) {
  return std::ranges::find(kRequiredCommands, command) != std::end(kRequiredCommands);
}

std::vector<Finding> findings_of(const ServerFacts& facts, const config::Config& config,
                                 std::int64_t now) {
  return ServerChecks(facts, config, now).all();
}

std::string summary_of(const ServerFacts& facts) {
  std::vector<std::string> parts;
  const std::string redis = facts.info.field("redis_version");
  const std::string valkey = facts.info.field("valkey_version");
  if (!redis.empty()) parts.push_back(valkey.empty() ? "redis " + redis : "valkey " + valkey);
  if (!facts.role.empty()) parts.push_back(facts.role == "slave" ? "replica" : facts.role);
  const Duration up = Duration::seconds(facts.info.number("uptime_in_seconds"));
  if (!redis.empty()) parts.push_back("up for " + format_duration(up));
  return report::comma_separated(parts);
}

}  // namespace redlock::inspect
