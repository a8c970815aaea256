#include "check/check.h"

#include <fmt/format.h>

#include <algorithm>
#include <list>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/printable.h"
#include "base/text.h"
#include "base/wall_time.h"
#include "check/findings.h"
#include "check/outage_tolerance.h"
#include "check/trial_run.h"
#include "client/batch_client.h"
#include "config/exit_code.h"
#include "core/deadlines.h"
#include "job/problem.h"
#include "os/clock.h"
#include "redis/errors.h"
#include "report/server_warnings.h"
#include "store/keys.h"
#include "store/scripts.h"

namespace redlock::check {
namespace {

using redis::Reply;

constexpr std::size_t kRoundTrips = 10;
constexpr int kMaxScratchKeys = 4;

/// How far the server's clock is ahead of ours, assuming that TIME ran half a round trip ago.
std::optional<Duration> parse_clock_offset(const Reply& time, Duration took) {
  if (time.elements.size() != 2) return std::nullopt;

  // Redis replies with strings, and Dragonfly with integers.
  const auto number = [](const Reply& part) -> std::int64_t {
    return part.kind == Reply::Kind::integer ? part.integer : std::atoll(part.text.c_str());
  };
  const std::int64_t ms = number(time.elements[0]) * 1000 + number(time.elements[1]) / 1000;
  return Duration::milliseconds(ms - to_unix_ms(os::wall_now_ms())) + took / 2;
}

std::string scratch_channel(const LockKey& key) {
  return store::notification_channel(key) + "check";
}

redis::Command try_commands(const LockKey& key) {
  return redis::eval_command(store::scripts::kCheckCommands,
                             {key.get(), store::fence_key(key), store::waiters_key(key)},
                             {scratch_channel(key)});
}

/// The error for each command that has failed, from the reply to try_commands().
std::vector<std::pair<std::string, Reply>> failed_commands(const Reply& reply) {
  std::vector<std::pair<std::string, Reply>> errors;
  for (std::size_t i = 1; i + 1 < reply.elements.size(); i += 2)
    errors.emplace_back(reply.elements[i].text,
                        Reply{.kind = Reply::Kind::error, .text = reply.elements[i + 1].text});
  return errors;
}

/// Returns a no-op script call that tests whether the server accepts both keys together.
redis::Command declare_key(const LockKey& key, const std::string& auxiliary_key) {
  return redis::eval_command(store::scripts::kCheckKeys, {key.get(), auxiliary_key});
}

bool is_migrating(const Reply& reply) {
  return reply.text.starts_with("ASK ") || redis::needs_fewer_keys(reply);
}

std::optional<Duration> parse_milliseconds(std::string_view text) {
  const auto ms = parse_integer<std::uint32_t>(text);
  return ms ? std::optional(Duration::milliseconds(*ms)) : std::nullopt;
}

/// Tests a replica's permissions, which it checks before it rejects a write. Reads its clock in a
/// second batch, because the first reply may be delayed while other connections are made.
class ReplicaCheck : public client::Pipeline {
 public:
  ReplicaCheck(const LockKey& key, bool needs_record, std::size_t /*server_index*/) {
    send(try_commands(key), [this](const Reply& reply) {
      note_request_error(reply);
      note_denial(reply);
      for (const auto& [command, error] : failed_commands(reply)) {
        if (is_required(command)) note_denial(error);
      }
    });

    send(declare_key(key, store::pause_key(key)), [this](const Reply& reply) {
      note_request_error(reply);
      denies_pause = redis::is_key_denied(reply.text);
    });

    send(declare_key(key, store::occurrence_key(key)), [this, needs_record](const Reply& reply) {
      note_request_error(reply);
      if (needs_record && !denial) note_denial(reply);
      send({"TIME"}, [this](const Reply& time) { on_time(time); });
    });
  }

  std::optional<Duration> ahead;
  std::optional<redis::Failure> denial;
  bool denies_pause = false;
  std::string request_error;
  std::string clock_error;

 private:
  void on_time(const Reply& reply) {
    note_request_error(reply);
    ahead = parse_clock_offset(reply, elapsed());
    if (!ahead) clock_error = "TIME failed: " + redis::server_error_text(reply.text);
  }

  void note_request_error(const Reply& reply) {
    if (is_request_failure(reply.text) && !reply.text.starts_with("READONLY"))
      request_error = redis::server_error_text(reply.text);
  }

  void note_denial(const Reply& reply) {
    if (redis::is_denied_by_acl(reply.text) || redis::requires_authentication(reply.text))
      denial = redis::classify_unexpected(reply);
  }
};

class SentinelCheck : public client::Pipeline {
 public:
  SentinelCheck(const config::Config& config, std::size_t index) {
    const redis::Url& url = config.servers.urls[index];
    send(redis::master_address_request(url), [this](const Reply& reply) { address = reply; });
    send(redis::master_state_request(url), [this](const Reply& reply) { state = reply; });
  }

  Reply address;
  Reply state;
};

/// Collects the ServerFacts of one master. `scratch_key` must not belong to a lock.
class MasterCheck : public client::Pipeline {
 public:
  MasterCheck(const config::Config& config, LockKey scratch_key, std::size_t index)
      : key(std::move(scratch_key)), config_(config) {
    facts.url = config.servers.urls[index];

    probe("info", {"INFO"}, [this](const Reply& reply) { facts.info = redis::ServerInfo(reply); });
    probe("role", {"ROLE"}, [this](const Reply& reply) { on_role(reply); });
    probe("config", {"CONFIG", "GET", "save"}, [this](const Reply& reply) {
      if (reply.elements.size() == 2) facts.snapshots = reply.elements[1].text;
    });
    probe("eval", try_commands(key), [this](const Reply& reply) { on_commands(reply); });

    probe_keys(declare_keys(store::HistoryKey::none), facts.keys_error);
    probe_keys(declare_keys(store::HistoryKey::standard), facts.history_error);
    probe_keys(declare_keys(store::HistoryKey::tagged), tagged_history_error_);
    probe_keys(declare_key(key, store::occurrence_key(key)), facts.record_error);
    probe_keys(declare_key(key, store::pause_key(key)), facts.pause_error);
    probe_keys(declare_key(key, store::archive_key(key, 0)), facts.archive_error);

    if (facts.in_cluster()) {
      probe("cluster", {"CLUSTER", "SLOTS"});
      probe("config", {"CONFIG", "GET", "cluster-node-timeout"}, [this](const Reply& reply) {
        if (reply.elements.size() == 2)
          cluster_node_timeout = parse_milliseconds(reply.elements[1].text);
      });
    }
    if (config.servers.wait_replicas > 0) probe("wait", {"WAIT", "0", "0"});

    // Sample the keys. SCAN comes last: KeyDB does not reply to commands after it.
    probe("scan", {"SCAN", "0", "COUNT", "1000"}, [this](const Reply& reply) {
      parse_key_sample(reply);
      on_first_batch_done();
    });
  }

  /// The optional keys that a real run would still use after KeyFallbacks::simplify().
  TrialOptions trial_options() const {
    const bool skips_pause = redis::is_key_denied(facts.pause_error);
    return {.key = key,
            .history = facts.history_error.empty() ? history_ : store::HistoryKey::none,
            .pause = skips_pause ? store::PauseCheck::skip : store::PauseCheck::read,
            .occurrences = facts.record_error.empty(),
            .archives = facts.archive_error.empty()};
  }

  const LockKey key;
  /// The hash slot of `key` is being migrated, so the commands could not be tested.
  bool migrating = false;
  ServerFacts facts;
  std::vector<redis::Endpoint> replicas;
  std::optional<Duration> cluster_node_timeout;

 private:
  /// Sends `command`, and records an error reply under `name` in ServerFacts::failures.
  void probe(const char* name, redis::Command command, OnReply on_reply = {}) {
    send(std::move(command), [this, name, on_reply = std::move(on_reply)](const Reply& reply) {
      if (reply.kind == Reply::Kind::error) facts.failures[name] = reply.text;
      if (on_reply) on_reply(reply);
    });
  }

  /// Sends a script that only declares keys, and stores its error, if any, in the member `error`.
  void probe_keys(redis::Command script, std::string& error) {
    send(std::move(script), [this, &error](const Reply& reply) {
      error = reply.text;
      migrating = migrating || is_migrating(reply);
    });
  }

  /// Returns a no-op script call that tests whether the server accepts the keys of an acquire.
  redis::Command declare_keys(store::HistoryKey history) const {
    const std::vector<LockKey> slots = store::slot_keys(
        key, static_cast<std::uint32_t>(config_.lock.slot_keys.size()), facts.in_cluster());
    std::vector keys{store::fence_key(slots.front())};
    for (const LockKey& slot : slots) keys.push_back(slot.get());
    if (history != store::HistoryKey::none)
      keys.insert(keys.begin() + 1, store::history_key(key, history));
    return redis::eval_command(store::scripts::kCheckKeys, keys);
  }

  void on_role(const Reply& reply) {
    facts.role = printable(redis::role_name(reply));
    if (facts.role != "master" || reply.elements.size() < 3) return;

    // Each replica is listed as address, port, offset.
    for (const Reply& entry : reply.elements[2].elements) {
      if (entry.elements.size() < 2) continue;
      if (const auto port = redis::parse_port(entry.elements[1].text))
        replicas.push_back({.host = entry.elements[0].text, .port = *port});
    }
  }

  void on_commands(const Reply& reply) {
    migrating = is_migrating(reply);
    facts.tried = !reply.text.starts_with("MOVED");
    // Without a required password every command fails, so report only that.
    if (reply.text.starts_with("NOAUTH")) failure = redis::classify_unexpected(reply);
    for (const auto& [command, error] : failed_commands(reply))
      facts.failures[command] = error.text;

    // Only a real Redis executes the script, which echoes the channel name as its first element.
    const bool echoed = !reply.elements.empty() && reply.elements[0].text == scratch_channel(key);
    facts.not_redis = reply.kind != Reply::Kind::error && !echoed;
  }

  void on_first_batch_done() {
    if (migrating) facts.failures["eval"] = "the hash slot is being migrated; retry afterwards";
    if (redis::is_cross_slot(facts.history_error)) {
      history_ = store::HistoryKey::tagged;
      facts.history_error = tagged_history_error_;
    }

    if (facts.not_redis) return;
    probe("time", {"TIME"}, [this](const Reply& reply) {
      facts.ahead = parse_clock_offset(reply, elapsed());
      measure_round_trip();
    });
  }

  void measure_round_trip() {
    probe("ping", {"PING"}, [this](const Reply&) {
      facts.round_trips.push_back(elapsed());
      if (facts.round_trips.size() < kRoundTrips) return measure_round_trip();

      // Test Pub/Sub last: if UNSUBSCRIBE is denied, the connection accepts no other command.
      probe("subscribe", {"SUBSCRIBE", scratch_channel(key)});
      probe("unsubscribe", {"UNSUBSCRIBE", scratch_channel(key)});
    });
  }

  /// Sets ServerFacts::has_other_keys, unless there is no prefix to tell locks from other keys.
  void parse_key_sample(const Reply& scan) {
    if (scan.elements.size() != 2 || facts.info.empty() || config_.lock.prefix.empty()) return;

    const std::vector<Reply>& keys = scan.elements[1].elements;
    const bool uses_other_databases = facts.info.has_keys_outside(facts.url.db);
    // Leave `has_other_keys` unknown for an empty server, which may be a cache that has restarted.
    if (keys.empty() && !uses_other_databases) return;

    const auto is_lock = [&prefix = config_.lock.prefix](const Reply& sample) {
      return sample.text.starts_with(prefix) || sample.text.starts_with("{" + prefix);
    };
    facts.has_other_keys = uses_other_databases || !std::ranges::all_of(keys, is_lock);
  }

  const config::Config& config_;
  std::string tagged_history_error_;
  store::HistoryKey history_ = store::HistoryKey::standard;
};

/// Checks all masters. Repeats that with another scratch key if its hash slot is being migrated,
/// because a script cannot create several keys there.
std::list<MasterCheck> check_masters(const config::Config& config, client::BatchClient& client) {
  std::string key = config.lock.prefix + std::string(store::kScratchName);
  for (int tries = 1;; ++tries) {
    auto masters = client.query<MasterCheck>(client::Scope::masters, config, LockKey(key));
    const bool migrating = std::ranges::any_of(masters, &MasterCheck::migrating);
    if (!migrating || tries == kMaxScratchKeys) return masters;
    key += '+';
  }
}

/// Adds the permissions and clocks of its replicas to the facts about a master.
void check_replicas(const config::Config& config, MasterCheck& node, client::BatchClient& client) {
  if (node.failure) return;

  ServerFacts& facts = node.facts;
  // Send no password to the replicas of a single-server URL. Runs never connect to their addresses,
  // and any client that may replicate can announce one.
  const bool direct = facts.url.kind != redis::Url::Kind::server;
  if (!direct && facts.url.has_password()) {
    for (const redis::Endpoint& replica : node.replicas) {
      facts.unchecked_replicas.emplace_back(
          replica.display(), "not contacted, because only the URL's server may get the password");
    }
    return;
  }

  for (const ReplicaCheck& replica : client.query_nodes<ReplicaCheck>(
           node.server_index, node.replicas, node.key, config.lock.occurrence.exists())) {
    const bool is_unauthenticated =
        replica.failure && replica.failure->cause == redis::Failure::Cause::unauthenticated;
    if (replica.denial) {
      facts.unusable_replicas.emplace_back(replica.server, *replica.denial);
    } else if (replica.failure && (direct || is_unauthenticated)) {
      facts.unusable_replicas.emplace_back(replica.server, *replica.failure);
    } else if (replica.failure) {
      facts.unchecked_replicas.emplace_back(replica.server, replica.failure->reason);
    } else if (!replica.request_error.empty()) {
      facts.unchecked_replicas.emplace_back(replica.server, replica.request_error);
    } else if (facts.ahead && !replica.ahead) {
      facts.unchecked_replicas.emplace_back(replica.server, replica.clock_error);
    }

    if (replica.denies_pause && !replica.denial)
      facts.replicas_without_pause.push_back(replica.server);
    if (replica.ahead && facts.ahead) {
      facts.replica_offsets.emplace_back(replica.server, *replica.ahead - *facts.ahead);
    }
  }
}

ServerFindings evaluate_master(const config::Config& config, const MasterCheck& node) {
  ServerFindings entry{.server = node.server};
  if (node.failure) {
    const bool refused = node.failure->kind == redis::Failure::Kind::refused;
    entry.findings.push_back(
        {Severity::bad, refused ? "access" : "reachable", node.failure->reason});
    return entry;
  }

  ServerFacts facts = node.facts;
  facts.certificate_expiry = node.certificate_expiry;
  entry.summary = summary_of(facts);
  entry.findings = findings_of(facts, config, os::wall_now());
  if (facts.in_cluster() && (!node.replicas.empty() || facts.role.empty())) {
    entry.findings.push_back(check_cluster_failover(node.cluster_node_timeout, config.lock));
  }
  return entry;
}

/// Adds the result of a trial run to `findings`. Skips the trial if they have a failure already,
/// because it would only repeat that failure, and might leave its keys behind.
void check_scripts(const config::Config& config, const MasterCheck& node,
                   client::BatchClient& client, std::vector<Finding>& findings) {
  const bool has_failure = std::ranges::count(findings, Severity::bad, &Finding::severity) > 0;
  if (!node.facts.tried || has_failure) return;

  const std::optional<Finding> problem = run_trial(config, client, node, node.trial_options());
  findings.push_back(problem.value_or(Finding{Severity::good, "scripts", "trial runs succeeded"}));
}

std::vector<Finding> evaluate_sentinel(const config::Config& config, const SentinelCheck& node) {
  if (node.failure) {
    const redis::Url& url = config.servers.urls[node.server_index];
    return {{Severity::warning, "reachable", redis::sentinel_failure_text(*node.failure, url)}};
  }

  const Reply& address = node.address;
  if (address.elements.size() != 2) {
    return {{Severity::warning, "master",
             address.text.empty() ? "unknown master name; check the Sentinel's configuration"
                                  : printable(address.text)}};
  }

  const std::string master = address.elements[0].text + ":" + address.elements[1].text;
  std::vector<Finding> findings{{Severity::good, "master", printable(master)}};
  if (is_request_failure(node.state.text)) {
    findings.push_back({Severity::warning, kIncomplete,
                        fmt::format("SENTINEL MASTER failed: {}; repeat --check",
                                    redis::server_error_text(node.state.text))});
  }

  const std::string down_after = redis::master_field(node.state, "down-after-milliseconds");
  findings.push_back(check_sentinel_failover(parse_milliseconds(down_after), config.lock));
  return findings;
}

std::vector<Finding> evaluate_list(const config::Config& config,
                                   const std::list<MasterCheck>& masters) {
  std::vector<Finding> findings;
  const std::string advice = report::server_count_warning(config.servers.urls.size());
  if (!advice.empty()) findings.push_back({Severity::warning, "servers", advice});

  std::map<std::string, const MasterCheck*> known;
  for (const MasterCheck& node : masters) {
    if (node.failure) continue;
    const std::string id = node.facts.info.field("run_id");
    if (id.empty()) continue;
    const auto [duplicate, is_new] = known.emplace(id, &node);
    if (is_new) continue;
    findings.push_back({Severity::bad, "servers",
                        fmt::format("{} and {} are the same server, which counts once in the "
                                    "quorum; list each server once",
                                    duplicate->second->server, node.server)});
  }
  return findings;
}

/// Adds a failure for each URL of which no majority of Sentinels reports a master. One Sentinel is
/// enough for --check, but a run needs a majority to acquire a lock.
void check_sentinel_majority(const config::Config& config,
                             const std::list<SentinelCheck>& sentinels,
                             std::vector<Finding>& findings) {
  std::map<std::size_t, std::size_t> replies;
  for (const SentinelCheck& node : sentinels) {
    const bool reports_master = node.address.elements.size() == 2;
    replies[node.server_index] += reports_master ? 1U : 0U;
  }

  for (const auto& [index, count] : replies) {
    const redis::Url& url = config.servers.urls[index];
    if (count >= core::quorum_of(url.endpoints.size())) continue;
    const char* const remedy =
        count == 0 ? "see the finding for each" : "repair the others, or remove them from the URL";
    findings.push_back(
        {Severity::bad, "servers",
         fmt::format("{}: {} of {} Sentinels report a master, but a new lock requires "
                     "a majority; {}",
                     url.display(), count, url.endpoints.size(), remedy)});
  }
}

/// The masters that can be queried further, for each server.
std::vector<std::vector<redis::Endpoint>> usable_masters(const config::Config& config,
                                                         const std::list<MasterCheck>& masters) {
  std::vector<std::vector<redis::Endpoint>> usable(config.servers.urls.size());
  for (const MasterCheck& node : masters) {
    if (!node.failure && !node.facts.not_redis) usable[node.server_index].push_back(node.endpoint);
  }
  return usable;
}

/// The exit status: 78 for a definite failure, otherwise 69 for an incomplete check, otherwise 0.
int findings_status(const std::vector<ServerFindings>& servers, std::vector<Finding> findings) {
  for (const ServerFindings& entry : servers) {
    findings.insert(findings.end(), entry.findings.begin(), entry.findings.end());
  }

  int code = 0;
  for (const Finding& finding : findings) {
    if (finding.severity != Severity::bad) continue;
    if (finding.category != kIncomplete) return config::kExitConfig;
    code = config::kExitUnavailable;
  }
  return code;
}

}  // namespace

int check_servers(const config::Config& config, client::BatchClient& client, Log& log) {
  std::list<MasterCheck> masters = check_masters(config, client);
  const auto sentinels = client.query<SentinelCheck>(client::Scope::sentinels, config);

  std::vector<ServerFindings> servers;
  servers.reserve(masters.size() + sentinels.size());
  for (MasterCheck& node : masters) check_replicas(config, node, client);
  for (const MasterCheck& node : masters) {
    servers.push_back(evaluate_master(config, node));
    check_scripts(config, node, client, servers.back().findings);
  }
  for (const SentinelCheck& node : sentinels)
    servers.push_back({node.server, "Sentinel", evaluate_sentinel(config, node)});

  std::vector<Finding> list = evaluate_list(config, masters);
  check_sentinel_majority(config, sentinels, list);
  const std::vector<Finding> pauses =
      check_pauses(config, client, usable_masters(config, masters), log);
  list.insert(list.end(), pauses.begin(), pauses.end());
  print_findings(config, servers, list);

  // Count a cluster as usable if any of its masters has replied.
  job::Problems problems = job::problems_of(masters);
  for (const MasterCheck& node : masters) {
    if (node.failure) continue;
    std::erase_if(problems,
                  [&node](const auto& one) { return one.server_index == node.server_index; });
  }

  if (!job::has_quorum(problems, config.servers.urls.size())) {
    if (config.servers.is_default) report::warn_about_default_server(log);
    log.error("too few servers are usable to acquire a lock");
    return job::exit_status(problems, job::blocking_count(config.servers.urls.size()));
  }
  return findings_status(servers, list);
}

}  // namespace redlock::check
