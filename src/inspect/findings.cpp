#include "inspect/findings.h"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>

#include "base/duration.h"
#include "base/printable.h"
#include "base/text.h"
#include "redis/error_reply.h"
#include "redis/lock_text.h"
#include "report/wording.h"

namespace redlock::inspect {
namespace {

/// Optional permissions, and the effect of missing them.
struct Comfort {
  const char* commands;
  const char* otherwise;
};
constexpr Comfort kComforts[] = {
    {"zadd zrange zrank zrem publish subscribe unsubscribe",
     "runs that wait poll instead of being notified"},
    {"role", "a lagging replica cannot be told from a master that lost the key"},
    {"info", "nobody knows how long it has been up, nor whether it is listed twice"},
    {"cluster", "no other node is known when those of the URL are gone"},
};
/// AOF must be enabled at run time. If it is first enabled in the configuration file, the server
/// loads an empty AOF instead of its snapshot.
constexpr const char* kAppendOnly =
    "in redis-cli: CONFIG SET appendonly yes; then, as soon as INFO persistence shows "
    "aof_rewrite_in_progress:0 and aof_rewrite_scheduled:0, CONFIG REWRITE (written into its file "
    "instead, the next start could lose all its data)";
/// Appended to advice to change the settings, if the server refuses CONFIG.
constexpr const char* kElsewhere =
    " (CONFIG is refused to us: as its administrator, or in the settings of the service)";
constexpr std::string_view kNeeded[] = {"eval", "get", "set", "pttl", "pexpire", "del", "wait"};

class Examination {
 public:
  Examination(const ServerFacts& facts, const config::Config& config, std::int64_t now)
      : facts_(facts), config_(config), now_(now) {}

  std::vector<Finding> all() {
    if (facts_.is_odd) {
      add(report::Tone::bad, "answers", "none that a Redis server gives; check host and port");
      return std::move(findings_);
    }
    look_at_role();
    look_at_address();
    if (facts_.tried) look_at_rights();
    if (!facts_.failures.contains("eval")) check_keys();
    if (!facts_.info.empty()) {
      look_at_eviction();
      look_at_persistence();
      look_at_uptime();
      look_at_replicas();
    } else {
      add(report::Tone::doubtful, "settings",
          "INFO is refused: eviction, persistence and uptime cannot be seen; allow it by ACL "
          "(+info), or look yourself");
    }
    look_at_clock();
    check_replica_access();
    look_at_clocks_of_replicas();
    look_at_distance();
    look_at_certificate();
    return std::move(findings_);
  }

 private:
  void add(report::Tone tone, std::string about, std::string text) {
    findings_.push_back({tone, std::move(about), std::move(text)});
  }

  void look_at_role() {
    if (!facts_.in_cluster && facts_.info.number("cluster_enabled") == 1) {
      add(report::Tone::bad, "role",
          "it is a node of a Redis Cluster: write redis+cluster://HOST:PORT");
    }
    const std::string role = facts_.role.empty() ? facts_.info.field("role") : facts_.role;
    if (role == "slave") {
      add(report::Tone::bad, "role",
          "it is a replica, and locks are taken on its master: give that one's address, or "
          "redis+sentinel://");
    } else if (role == "active-replica") {
      add(report::Tone::bad, "role",
          "it accepts writes beside another master, and each of them grants the lock: switch "
          "active-replica off, or give all hosts the address of the same one");
    } else if (role == "sentinel") {
      add(report::Tone::bad, "role", "it is a Sentinel: write redis+sentinel://HOST:PORT/MASTER");
    }
  }

  /// If each host uses its own server, nothing fails but there is no mutual exclusion.
  void look_at_address() {
    if (!facts_.is_local) return;
    add(report::Tone::doubtful, "address",
        "this host's own: other hosts must reach the same server, by its name");
  }

  /// The ACL SETUSER rule that fixes this error of `command`. It omits permissions that the user
  /// has, because Redis rejects a pattern that a wider one covers.
  std::string right_for(const std::string& command, const std::string& words) const {
    const std::string locks = redis::pattern_of(config_.lock.prefix);
    if (words.find("channel") != std::string::npos) return fmt::format(" &{{{}*", locks);
    if (words.find(" key") != std::string::npos) return fmt::format(" ~{0}* ~{{{0}*", locks);
    // Without EVAL none of the others could be tried.
    if (command == "eval") return " +eval +get +set +pttl +pexpire +del";
    return " +" + command;
  }

  static void add_right(std::string& rights, const std::string& right) {
    if (rights.find(right) == std::string::npos) rights += right;
  }

  void look_at_rights() {
    std::string missing;
    for (const std::string_view command : kNeeded) {
      const auto failure = facts_.failures.find(std::string(command));
      if (failure == facts_.failures.end()) continue;
      const redis::Judgement verdict = redis::judge_error(failure->second);
      if (verdict.follow_up == redis::FollowUp::ask_simpler) {
        add(report::Tone::doubtful, "scripts",
            fmt::format("--slots does not work there, and runs that wait poll: {}",
                        verdict.outcome.reason));
        return;
      }
      if (redis::is_denied_by_acl(failure->second)) {
        add_right(missing, right_for(failure->first, failure->second));
      } else {
        add(report::Tone::bad, "locks",
            fmt::format("none can be taken now: {}", redis::server_words(failure->second)));
        return;
      }
    }
    if (!missing.empty()) {
      add(report::Tone::bad, "rights",
          fmt::format("no lock without these: ACL SETUSER {}{}",
                      facts_.user.empty() ? "default" : facts_.user, missing));
    }
    bool comfortable = true;
    for (const Comfort& comfort : kComforts) comfortable = look_at(comfort) && comfortable;
    if (!missing.empty() || !comfortable) return;
    add(report::Tone::good, "rights",
        facts_.unusable_replicas.empty() ? "complete" : "sufficient on this node");
  }

  void check_keys() {
    if (!facts_.keys_error.empty()) {
      add(report::Tone::bad, "keys", redis::judge_error(facts_.keys_error).outcome.reason);
    } else if (!facts_.history_error.empty()) {
      add(report::Tone::doubtful, "history",
          fmt::format("runs are not recorded: {}; see RIGHTS in redlock-run-servers(7)",
                      redis::server_words(facts_.history_error)));
    }
  }

  bool look_at(const Comfort& comfort) {
    std::string missing;
    std::string_view rest = comfort.commands;
    while (!rest.empty()) {
      const std::string command(take_piece(rest, " "));
      const auto failure = facts_.failures.find(command);
      if (failure != facts_.failures.end()) add_right(missing, right_for(command, failure->second));
    }
    if (missing.empty()) return true;
    add(report::Tone::doubtful, "rights", fmt::format("without{}: {}", missing, comfort.otherwise));
    return false;
  }

  std::string elsewhere() const { return facts_.snapshots ? "" : kElsewhere; }

  /// On a cache noeviction would make every write of its application fail when memory is full.
  std::string against_eviction() const {
    if (!facts_.serves_others) {
      return "keep them on one that is no cache, and set its maxmemory-policy to noeviction";
    }
    if (*facts_.serves_others) return "it serves as a cache, so keep locks on another server";
    return "nothing else lives there, so in redis-cli: CONFIG SET maxmemory-policy noeviction, and "
           "CONFIG REWRITE" +
           elsewhere();
  }

  void look_at_eviction() {
    const std::string policy = facts_.info.field("maxmemory_policy");
    const std::int64_t most = facts_.info.number("maxmemory");
    if (facts_.info.may_evict()) {
      return add(report::Tone::doubtful, "eviction",
                 fmt::format("{}: the server may evict locks when its memory is full; {}", policy,
                             against_eviction()));
    }
    if (policy.empty()) return;
    if (most == 0 && policy != "noeviction") {
      return add(report::Tone::good, "eviction",
                 policy + ", but memory is not limited (maxmemory)");
    }
    const bool nearly_full = most > 0 && facts_.info.number("used_memory") > most / 10 * 9;
    add(nearly_full ? report::Tone::doubtful : report::Tone::good, "eviction",
        nearly_full
            ? "none, but memory is nearly full, and then no lock can be taken: raise maxmemory"
            : "none");
  }

  void look_at_persistence() {
    if (facts_.info.field("aof_enabled") == "1") {
      return add(report::Tone::good, "persistence", "changes are written down (appendonly)");
    }
    if (config_.lock.min_uptime >= config_.lock.timing.ttl) {
      return add(report::Tone::good, "persistence",
                 "not needed while jobs run: after a restart it does not vote for a ttl; for "
                 "--once-per and --min-hold switch it on in redis-cli, not in its file: see "
                 "PERSISTENCE in redlock-run-limits(7)");
    }
    const bool snapshots = facts_.snapshots && !facts_.snapshots->empty();
    add(report::Tone::doubtful, "persistence",
        fmt::format("{}: after a crash a lock that is held can be taken again; give all hosts "
                    "--min-uptime {}, or {}",
                    snapshots          ? "snapshots only"
                    : facts_.snapshots ? "none"
                                       : "none, or snapshots",
                    printable(config_.lock.timing.ttl), kAppendOnly + elsewhere()));
  }

  void look_at_uptime() {
    const Duration up = Duration::seconds(facts_.info.number("uptime_in_seconds"));
    if (up >= config_.lock.min_uptime) return;
    add(report::Tone::doubtful, "uptime",
        fmt::format(
            "it started {} ago, and votes for new locks when it has been up for {} (--min-uptime)",
            format_duration(up), format_duration(config_.lock.min_uptime)));
  }

  void look_at_replicas() {
    const std::int64_t replicas = facts_.info.number("connected_slaves");
    if (replicas < config_.servers.wait_replicas) {
      add(report::Tone::bad, "replicas",
          fmt::format("{} of the {} that --wait-replicas wants: start them, or lower it", replicas,
                      config_.servers.wait_replicas));
    }
  }

  void check_replica_access() {
    for (const auto& [replica, failure] : facts_.unusable_replicas) {
      const char* const remedy = failure.answer == core::Answer::refused
                                     ? "ACLs are not replicated, so set up the user, password and "
                                       "certificates on every node"
                                     : "make it reachable from this host";
      add(report::Tone::doubtful, "replica",
          fmt::format("{}: {}; a failover to it would stop running jobs; {}", replica,
                      report::without_full_stop(failure.reason), remedy));
    }
  }

  /// Master and replicas expire a key at the same time of day, each by its own clock.
  void look_at_clocks_of_replicas() {
    for (const auto& [replica, ahead] : facts_.replicas_ahead) {
      const Duration off = std::max(ahead, Duration() - ahead);
      if (off < Duration::seconds(1)) continue;
      add(report::Tone::doubtful, "clock",
          fmt::format("that of its replica {} is {} {}: after a failover to it locks end {} by "
                      "that much; set both by NTP",
                      replica, format_duration(off), ahead > Duration() ? "ahead" : "behind",
                      ahead > Duration() ? "early" : "late"));
    }
  }

  void look_at_clock() {
    if (!facts_.ahead) return;
    const Duration off = *facts_.ahead < Duration() ? Duration() - *facts_.ahead : *facts_.ahead;
    if (off < Duration::seconds(1))
      return add(report::Tone::good, "clock", "agrees with this host");
    add(report::Tone::doubtful, "clock",
        fmt::format("{} {} this host: harmless for locks, but use NTP on both",
                    format_duration(off), *facts_.ahead < Duration() ? "behind" : "ahead of"));
  }

  void look_at_distance() {
    if (facts_.round_trips.empty()) return;
    std::vector<Duration> sorted = facts_.round_trips;
    std::sort(sorted.begin(), sorted.end());
    const auto ms = [](Duration span) { return static_cast<double>(span.ns()) / 1e6; };
    const Duration worst = sorted.back();
    const std::string text = fmt::format("{:.2f} ms for a round trip, {:.2f} ms at worst of {}",
                                         ms(sorted[sorted.size() / 2]), ms(worst), sorted.size());
    if (worst * 2 < config_.lock.timing.node_timeout)
      return add(report::Tone::good, "distance", text);
    add(report::Tone::doubtful, "distance",
        fmt::format("{}: near the node timeout of {}; raise --ttl or --node-timeout", text,
                    format_duration(config_.lock.timing.node_timeout)));
  }

  void look_at_certificate() {
    if (!facts_.certificate_ends) return;
    constexpr std::int64_t kDay = 86'400;
    const std::int64_t days = (*facts_.certificate_ends - now_) / kDay;
    add(days < 14 ? report::Tone::doubtful : report::Tone::good, "certificate",
        fmt::format("expires in {} days{}", days, days < 14 ? ": renew it" : ""));
  }

  const ServerFacts& facts_;
  const config::Config& config_;
  const std::int64_t now_;
  std::vector<Finding> findings_;
};

}  // namespace

bool is_required(std::string_view command) {
  return std::ranges::find(kNeeded, command) != std::end(kNeeded);
}

std::vector<Finding> findings_of(const ServerFacts& facts, const config::Config& config,
                                 std::int64_t now) {
  return Examination(facts, config, now).all();
}

std::string summary_of(const ServerFacts& facts) {
  std::vector<std::string> parts;
  const std::string redis = facts.info.field("redis_version");
  const std::string valkey = facts.info.field("valkey_version");
  if (!redis.empty()) parts.push_back(valkey.empty() ? "redis " + redis : "valkey " + valkey);
  if (!facts.role.empty()) parts.push_back(facts.role == "slave" ? "replica" : facts.role);
  const Duration up = Duration::seconds(facts.info.number("uptime_in_seconds"));
  if (!redis.empty()) parts.push_back("up for " + format_duration(up));
  return report::list_of(parts);
}

}  // namespace redlock::inspect
