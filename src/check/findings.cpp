#include "check/findings.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <set>
#include <string_view>

#include "base/duration.h"
#include "base/printable.h"
#include "base/text.h"
#include "base/wall_time.h"
#include "check/outage_tolerance.h"
#include "redis/errors.h"
#include "report/format.h"
#include "store/keys.h"

namespace redlock::check {
namespace {

/// Optional permissions, and the effect of missing them.
struct OptionalPermission {
  const char* commands;
  const char* effect;
};
constexpr OptionalPermission kOptionalPermissions[] = {
    {"zadd zrange zrank zrem publish subscribe unsubscribe",
     "waiters poll instead of being notified"},
    {"role",
     "a lagging replica cannot be distinguished from a master that lost the key, and the replicas "
     "are not checked"},
    {"info", "--min-uptime and the detection of duplicate servers do not work"},
    {"cluster",
     "there is no fallback if the nodes in the URL fail, and the other masters are not checked"},
};
/// Appended to advice to change the settings, if the server refuses CONFIG.
constexpr const char* kConfigUnavailable =
    " (CONFIG is not available to this user; use an administrator account or the service's "
    "settings)";
constexpr std::string_view kRequiredCommands[] = {"eval",    "get", "set", "pttl",
                                                  "pexpire", "del", "wait"};

/// The ACL rule for `command`. CLUSTER gets only SLOTS: +cluster also allows administration.
std::string command_rule(const std::string& command) {
  return command == "cluster" ? "+cluster|slots" : "+" + command;
}

class ServerChecks {
 public:
  ServerChecks(const ServerFacts& facts, const config::Config& config, WallTime now)
      : facts_(facts), config_(config), now_(now) {}

  std::vector<Finding> all() {
    if (facts_.not_redis) {
      add(Severity::bad, "answers", "invalid Redis protocol reply; check the host and port");
      return std::move(findings_);
    }

    check_role();
    check_address();
    check_requests();
    if (facts_.tried) {
      check_permissions();
    } else if (facts_.failures.contains("cluster")) {
      report_unchecked("rights", "cluster", "the permissions and the other masters");
    }
    if (!facts_.failures.contains("eval")) check_keys();

    if (!facts_.info.empty()) {
      check_eviction();
      check_persistence();
      check_uptime();
      check_replica_count();
    } else {
      report_unchecked("settings", "info", "eviction, persistence and uptime");
    }

    if (config_.servers.urls.size() == 1) findings_.push_back(check_outage(config_.lock));
    check_clock();
    check_replica_access();
    check_replica_clocks();
    check_latency();
    check_certificate();
    return std::move(findings_);
  }

 private:
  void add(Severity severity, std::string category, std::string text) {
    findings_.push_back({severity, std::move(category), std::move(text)});
  }

  /// The advice to give `rules` to the user. The command has a line of its own, which is not
  /// wrapped, because its first part would also be a valid command.
  std::string acl_remedy(const std::string& rules) const {
    return fmt::format(
        "run this in redis-cli on every node:\n  ACL SETUSER {} {}\n"
        "Save it with CONFIG REWRITE or ACL SAVE, and repeat --check",
        facts_.url.user.empty() ? "default" : facts_.url.user, rules);
  }

  /// The server's error for the tested `command`; empty if it has succeeded.
  std::string error_of(const std::string& command) const {
    const auto failure = facts_.failures.find(command);
    return failure == facts_.failures.end() ? "" : failure->second;
  }

  /// Reports that `subject` cannot be checked without the reply to `command`.
  void report_unchecked(const char* category, const std::string& command, const char* subject) {
    const std::string error = error_of(command);
    std::string cause = is_request_failure(error) ? "failed" : "is not supported";
    std::string remedy = "check manually";
    if (redis::is_denied_by_acl(error)) {
      cause = "is denied";
      remedy = fmt::format("allow it in the ACL ({}), or {}", command_rule(command), remedy);
    }

    add(Severity::warning, category,
        fmt::format("{} {}: cannot check {}; {}", ascii_upper(command), cause, subject, remedy));
  }

  /// Adds an "incomplete" finding for each distinct error, such as LOADING, that has prevented a
  /// test. Errors of commands that locking requires are left to check_permissions().
  void check_requests() {
    std::set<std::string> reported;
    for (const auto& [command, error] : facts_.failures) {
      if (facts_.tried && is_required(command)) reported.insert(error);
    }

    const auto check = [&](const std::string& command, const std::string& error) {
      if (!is_request_failure(error) || !reported.insert(error).second) return;
      add(Severity::bad, kIncomplete,
          fmt::format("{} failed: {}; repeat --check", ascii_upper(command),
                      redis::server_error_text(error)));
    };

    for (const auto& [command, error] : facts_.failures) check(command, error);
    if (facts_.failures.contains("eval")) return;
    for (const std::string& error : key_errors()) check("eval", error);
  }

  std::vector<std::string> key_errors() const {
    return {facts_.keys_error, facts_.history_error, facts_.record_error, facts_.pause_error,
            facts_.archive_error};
  }

  void check_role() {
    if (!facts_.in_cluster() && facts_.info.number("cluster_enabled") == 1) {
      add(Severity::bad, "role", redis::kClusterRemedy);
    }

    const std::string role = facts_.role.empty() ? facts_.info.field("role") : facts_.role;
    if (role == "slave") {
      add(Severity::bad, "role",
          "the server is a replica; use the address of its master, or a Sentinel URL");
    } else if (role == "active-replica") {
      add(Severity::bad, "role",
          "several masters accept writes, and each can grant the lock; disable active-replica, or "
          "use the same master on all hosts");
    } else if (role == "sentinel") {
      add(Severity::bad, "role", redis::kSentinelStoresNoData);
    }
  }

  /// Warns about an address such as localhost, which is a different server on each host. No run
  /// fails then, but there is no mutual exclusion.
  void check_address() {
    if (!std::ranges::all_of(facts_.url.endpoints, redis::is_local)) return;
    add(Severity::warning, "address",
        "local address; other hosts must connect to this same server by its host name");
  }

  /// Adds the ACL SETUSER rules that fix this error of `command`. They omit permissions that the
  /// user is known to have, because Redis rejects a pattern that a wider one covers.
  void add_rules(std::string& rules, const std::string& command, const std::string& error) const {
    const auto add_rule = [&rules](const std::string& rule) {
      if (rules.find(rule) == std::string::npos) rules += rule;
    };
    const std::string locks = store::escape_pattern(config_.lock.prefix);
    const std::string channels = fmt::format(" &{{{}*", locks);
    const std::string keys = fmt::format(" ~{0}* ~{{{0}*", locks);

    if (redis::is_unspecified_denial(error)) {
      // Dragonfly does not say what was denied, so guess keys or channels from the command.
      if (command == "get" || command == "zadd") add_rule(keys);
      if (command == "publish") add_rule(channels);
    } else if (error.find("channel") != std::string::npos) {
      return add_rule(channels);
    } else if (error.find(" key") != std::string::npos) {
      return add_rule(keys);
    }

    // If EVAL is denied, suggest all required commands, because none of them could be tested.
    add_rule(command == "eval" ? " +eval +get +set +pttl +pexpire +del"
                               : " " + command_rule(command));
  }

  void check_permissions() {
    std::string missing;
    for (const std::string_view command : kRequiredCommands) {
      const auto failure = facts_.failures.find(std::string(command));
      if (failure == facts_.failures.end()) continue;
      if (redis::is_script_rejected(failure->second)) {
        add(Severity::warning, "scripts",
            fmt::format("--slots does not work on this server, and waiters poll: {}",
                        redis::classify_error(failure->second).reason));
        return;
      }
      if (!redis::is_denied_by_acl(failure->second)) {
        add(Severity::bad, "locks",
            fmt::format("cannot be acquired now: {}", redis::server_error_text(failure->second)));
        return;
      }
      add_rules(missing, failure->first, failure->second);
    }
    if (!missing.empty()) {
      add(Severity::bad, "rights", "missing permissions; " + acl_remedy(missing.substr(1)));
    }

    bool has_optional = true;
    for (const OptionalPermission& permission : kOptionalPermissions) {
      if (!check_optional(permission)) has_optional = false;
    }

    if (!missing.empty() || !has_optional || redis::is_key_denied(facts_.record_error)) return;
    if (std::ranges::any_of(key_errors(), is_request_failure)) return;
    const bool complete = facts_.unusable_replicas.empty() && facts_.unchecked_replicas.empty() &&
                          facts_.replicas_without_pause.empty() &&
                          std::ranges::none_of(key_errors(), redis::is_key_denied);
    add(Severity::good, "rights", complete ? "complete" : "sufficient on this node");
  }

  void check_keys() {
    if (std::ranges::any_of(key_errors(), is_request_failure)) return;
    if (!facts_.keys_error.empty()) {
      return add(Severity::bad, "keys", redis::classify_error(facts_.keys_error).reason);
    }

    if (!facts_.history_error.empty()) {
      add(Severity::warning, "history",
          fmt::format("runs are not recorded: {}; see PERMISSIONS in redlock-run-servers(7)",
                      redis::server_error_text(facts_.history_error)));
    }
    if (!facts_.record_error.empty()) {
      report_record_error();
    } else if (!facts_.archive_error.empty()) {
      add(Severity::warning, "occurrences",
          fmt::format("only the last 128 IDs of a job stay done: {}; to allow its archives, {}",
                      redis::classify_error(facts_.archive_error).reason,
                      acl_remedy("~{" + lock_pattern().get() + "}:archive/*")));
    }

    check_pause_key();
  }

  LockKey lock_pattern() const { return LockKey(store::escape_pattern(config_.lock.prefix) + "*"); }

  void check_pause_key() {
    const std::string effect = "--pause and --resume fail, and runs can start during a pause";
    const std::string remedy =
        "; to allow it, " + acl_remedy("~" + store::pause_key(lock_pattern()));

    if (!facts_.pause_error.empty()) {
      add(Severity::warning, "pause",
          fmt::format("{}: {}{}", effect, redis::classify_error(facts_.pause_error).reason,
                      redis::is_denied_by_acl(facts_.pause_error) ? remedy : ""));
    }
    for (const std::string& replica : facts_.replicas_without_pause) {
      add(Severity::warning, "pause",
          fmt::format("replica {} denies access to the pause key: after a failover to it, {}{}",
                      replica, effect, remedy));
    }
  }

  void report_record_error() {
    std::string text = "--schedule and --once-for cannot access their record: " +
                       redis::classify_error(facts_.record_error).reason;
    if (redis::is_denied_by_acl(facts_.record_error)) {
      text += "; to allow it, " + acl_remedy("~" + store::occurrence_key(lock_pattern()));
    }
    add(config_.lock.occurrence.exists() ? Severity::bad : Severity::warning, "occurrences",
        std::move(text));
  }

  /// Warns if a command of `permission` is denied or unsupported. Returns whether all succeeded.
  bool check_optional(const OptionalPermission& permission) {
    bool succeeded = true;
    std::string missing;
    std::vector<std::string> unsupported;
    for (std::string_view rest = permission.commands; !rest.empty();) {
      const std::string command(take_field(rest, " "));
      const std::string error = error_of(command);
      if (error.empty()) continue;
      succeeded = false;
      if (redis::is_denied_by_acl(error)) {
        add_rules(missing, command, error);
      } else if (!is_request_failure(error)) {
        unsupported.push_back(ascii_upper(command));
      }
    }

    if (!unsupported.empty()) {
      add(Severity::warning, "rights",
          fmt::format("the server does not support {}: {}", report::comma_separated(unsupported),
                      permission.effect));
    } else if (!missing.empty()) {
      add(Severity::warning, "rights", fmt::format("without{}: {}", missing, permission.effect));
    }
    return succeeded;
  }

  std::string config_hint() const {
    if (facts_.snapshots || is_request_failure(error_of("config"))) return {};
    return kConfigUnavailable;
  }

  /// How to keep `setting` across a restart. CONFIG REWRITE fails without a configuration file.
  std::string persist_setting(const char* setting) const {
    if (!facts_.info.field("config_file").empty()) return "CONFIG REWRITE";
    return fmt::format(
        "add --{} to the server's command line, because it has no configuration file", setting);
  }

  /// Settings are not replicated, so a failover would undo a change on the master alone.
  const char* replica_hint() const {
    return facts_.info.number("connected_slaves") > 0 ? "\nDo the same on each replica" : "";
  }

  /// The advice for enabling AOF. It uses CONFIG SET, because a server that first enables AOF at
  /// startup loads an empty AOF instead of its snapshot.
  std::string aof_remedy() const {
    return fmt::format(
        "Enable AOF in redis-cli, because enabling it only in the configuration can lose all data "
        "at the next start{}:\n"
        "1. CONFIG SET appendfsync always\n"
        "2. CONFIG SET appendonly yes\n"
        "3. repeat INFO persistence until it shows aof_rewrite_in_progress:0 and "
        "aof_rewrite_scheduled:0\n"
        "4. {}{}",
        config_hint(), persist_setting("appendonly yes --appendfsync always"), replica_hint());
  }

  /// Advises noeviction only for a server that stores nothing but locks. On a cache, it would make
  /// every write of the application fail when memory is full.
  std::string eviction_remedy() const {
    if (!facts_.info.field("dragonfly_version").empty()) return "use a server without cache_mode";
    if (!facts_.has_other_keys) {
      return "use a server that is not a cache, and set its maxmemory-policy to noeviction";
    }
    if (*facts_.has_other_keys) return "it is used as a cache, so use another server for locks";
    return "it stores only locks, so run in redis-cli: CONFIG SET maxmemory-policy noeviction, "
           "and " +
           persist_setting("maxmemory-policy noeviction") + config_hint() + replica_hint();
  }

  void check_eviction() {
    const std::string policy = facts_.info.field("maxmemory_policy");
    const std::int64_t max_memory = facts_.info.number("maxmemory");
    if (facts_.info.may_evict()) {
      std::string risk = "the server may evict locks when its memory is full";
      if (config_.lock.occurrence.exists())
        risk += ", and a job can run again if its occurrence record is evicted";
      return add(Severity::warning, "eviction",
                 fmt::format("{}: {}; {}", policy, risk, eviction_remedy()));
    }
    if (policy.empty()) {
      return add(
          Severity::warning, "eviction",
          "unknown: INFO has no maxmemory_policy; make sure that the server does not evict keys");
    }
    if (max_memory == 0 && policy != "noeviction") {
      return add(Severity::good, "eviction", policy + ", but memory is not limited (maxmemory)");
    }

    const bool nearly_full =
        max_memory > 0 && facts_.info.number("used_memory") > max_memory / 10 * 9;
    if (!nearly_full) return add(Severity::good, "eviction", "none");
    add(Severity::warning, "eviction",
        "none, but memory is nearly full, and a full server cannot grant locks; raise maxmemory");
  }

  void check_persistence() {
    if (facts_.info.field("aof_enabled") == "1") {
      return add(Severity::good, "persistence", "AOF is enabled (appendonly)");
    }
    if (facts_.info.field("aof_enabled").empty()) {
      return add(Severity::warning, "persistence",
                 "unknown: INFO has no aof_enabled; make sure that the server keeps its data in a "
                 "crash, or a job can run again");
    }

    const char* setting = "AOF disabled, snapshot setting unknown";
    if (facts_.snapshots) setting = facts_.snapshots->empty() ? "none" : "snapshots only";

    const bool has_long_leases = config_.lock.has_auto_ttl && config_.servers.urls.size() == 1;
    const Duration ttl = has_long_leases ? core::kMaxAutoTtl : config_.lock.timing.ttl;
    // Warn even with --min-uptime, which protects only a lease, and even without --schedule or the
    // like, because other jobs may depend on the server's data.
    const std::string lease =
        config_.lock.min_uptime >= ttl
            ? "--min-uptime protects only running jobs"
            : fmt::format(
                  "a held lock can also be acquired again, unless all hosts use --min-uptime {}",
                  printable(ttl));

    add(Severity::warning, "persistence",
        fmt::format("{}: after a crash, a job can run again despite --schedule, --once-for, "
                    "--once-per or --min-hold; {}\n{}",
                    setting, lease, aof_remedy()));
  }

  void check_uptime() {
    const Duration up = Duration::seconds(facts_.info.number("uptime_in_seconds"));
    if (up >= config_.lock.min_uptime) return;

    if (facts_.info.field("uptime_in_seconds").empty()) {
      return add(Severity::warning, "uptime",
                 "unknown: INFO has no uptime_in_seconds, so --min-uptime has no effect; make sure "
                 "that the server keeps its data in a restart");
    }
    add(Severity::warning, "uptime",
        fmt::format("started {} ago; excluded from the quorum for new locks until its uptime is {} "
                    "(--min-uptime)",
                    format_duration(up), format_duration(config_.lock.min_uptime)));
  }

  void check_replica_count() {
    const std::int64_t replicas = facts_.info.number("connected_slaves");
    if (replicas < config_.servers.wait_replicas) {
      add(Severity::bad, "replicas",
          fmt::format(
              "{} of the {} that --wait-replicas requires; start more replicas, or lower the value",
              replicas, config_.servers.wait_replicas));
    }
  }

  void check_replica_access() {
    for (const auto& [replica, reason] : facts_.unchecked_replicas) {
      add(Severity::warning, kIncomplete,
          fmt::format("replica {}: {}; check its clock and permissions manually", replica,
                      report::strip_trailing_period(reason)));
    }

    for (const auto& [replica, failure] : facts_.unusable_replicas) {
      const char* const remedy = failure.kind == redis::Failure::Kind::refused
                                     ? "ACLs are not replicated, so set up the user, password and "
                                       "certificates on every node"
                                     : "make it reachable from this host";
      add(Severity::warning, "replica",
          fmt::format("{}: {}; a failover to it would stop running jobs; {}", replica,
                      report::strip_trailing_period(failure.reason), remedy));
    }
  }

  /// Warns if a replica's clock differs from its master's, because it expires keys by its own.
  void check_replica_clocks() {
    for (const auto& [replica, ahead] : facts_.replica_offsets) {
      const Duration offset = std::max(ahead, Duration() - ahead);
      if (offset < Duration::seconds(1)) continue;
      const bool is_ahead = ahead > Duration();
      add(Severity::warning, "clock",
          fmt::format("replica {} is {} {}: after a failover to it, locks expire {} by that "
                      "amount; use NTP on both",
                      replica, format_duration(offset), is_ahead ? "ahead" : "behind",
                      is_ahead ? "early" : "late"));
    }
  }

  void check_clock() {
    if (!facts_.ahead) {
      return report_unchecked("clock", "time", "the clocks, here or in a run with --schedule");
    }

    const bool is_behind = *facts_.ahead < Duration();
    const Duration offset = is_behind ? Duration() - *facts_.ahead : *facts_.ahead;
    if (offset < Duration::seconds(1))
      return add(Severity::good, "clock", "in sync with this host");
    add(Severity::warning, "clock",
        fmt::format("{} {} this host: harmless for locks, but a run with --schedule reports an "
                    "offset above 60s; use NTP on both",
                    format_duration(offset), is_behind ? "behind" : "ahead of"));
  }

  void check_latency() {
    if (facts_.round_trips.empty()) return;

    std::vector<Duration> sorted = facts_.round_trips;
    std::sort(sorted.begin(), sorted.end());
    const auto ms = [](Duration span) { return static_cast<double>(span.ns()) / 1e6; };
    const Duration worst = sorted.back();
    const std::string text = fmt::format("round trip: median {:.2f} ms, max {:.2f} ms ({} samples)",
                                         ms(sorted[sorted.size() / 2]), ms(worst), sorted.size());

    if (worst * 2 < config_.lock.timing.node_timeout) return add(Severity::good, "distance", text);
    add(Severity::warning, "distance",
        fmt::format("{}: near the node timeout of {}; raise --ttl or --node-timeout", text,
                    format_duration(config_.lock.timing.node_timeout)));
  }

  void check_certificate() {
    if (!facts_.certificate_expiry) return;
    const std::int64_t days = (*facts_.certificate_expiry - now_) / std::chrono::days(1);
    const std::string text = fmt::format("expires in {} days", days);
    if (days >= 14) return add(Severity::good, "certificate", text);
    add(Severity::warning, "certificate", text + ": renew it");
  }

  const ServerFacts& facts_;
  const config::Config& config_;
  const WallTime now_;
  std::vector<Finding> findings_;
};

}  // namespace

bool is_request_failure(std::string_view error) {
  return !error.empty() && !redis::is_command_unavailable(error) &&
         redis::classify_error(error).kind != redis::Failure::Kind::misconfigured;
}

bool is_required(std::string_view command) {
  return std::ranges::find(kRequiredCommands, command) != std::end(kRequiredCommands);
}

std::vector<Finding> findings_of(const ServerFacts& facts, const config::Config& config,
                                 WallTime now) {
  return ServerChecks(facts, config, now).all();
}

std::string summary_of(const ServerFacts& facts) {
  std::vector<std::string> parts;
  const std::string redis = facts.info.field("redis_version");
  const std::string valkey = facts.info.field("valkey_version");
  if (!redis.empty()) parts.push_back(valkey.empty() ? "redis " + redis : "valkey " + valkey);
  if (!facts.role.empty()) parts.push_back(facts.role == "slave" ? "replica" : facts.role);

  const Duration up = Duration::seconds(facts.info.number("uptime_in_seconds"));
  if (!facts.info.field("uptime_in_seconds").empty())
    parts.push_back("up for " + format_duration(up));

  // Show the run_id, because one host name can lead to different servers on different hosts.
  const std::string id = facts.info.field("run_id");
  if (!id.empty()) parts.push_back("run_id " + id.substr(0, 8));
  return report::comma_separated(parts);
}

}  // namespace redlock::check
