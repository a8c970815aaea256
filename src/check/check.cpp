#include "check/check.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/printable.h"
#include "base/text.h"
#include "check/check_report.h"
#include "check/findings.h"
#include "check/pause_check.h"
#include "check/trial_run.h"
#include "client/batch_client.h"
#include "config/exit_code.h"
#include "core/deadlines.h"
#include "os/clock.h"
#include "redis/errors.h"
#include "report/server_warnings.h"
#include "report/table.h"
#include "store/keys.h"
#include "store/scripts.h"

namespace redlock::check {
namespace {

using redis::Reply;

constexpr std::size_t kRoundTrips = 10;
constexpr int kMaxScratchKeys = 4;

/// The offset of the server's clock from ours, assuming that it was read half a round trip ago.
std::optional<Duration> parse_clock_offset(const Reply& time, Duration took) {
  if (time.elements.size() != 2) return std::nullopt;
  // Redis replies with strings, and Dragonfly with integers.
  const auto number = [](const Reply& part) -> std::int64_t {
    return part.kind == Reply::Kind::integer ? part.integer : std::atoll(part.text.c_str());
  };
  const std::int64_t ms = number(time.elements[0]) * 1000 + number(time.elements[1]) / 1000;
  return Duration::milliseconds(ms - os::wall_ms()) + took / 2;
}

std::string scratch_channel(const LockKey& key) {
  return store::notification_channel(key) + "check";
}

redis::Command try_commands(const LockKey& key) {
  return {"EVAL",
          store::scripts::kCheckCommands,
          "3",
          key.get(),
          store::fence_key(key),
          store::waiters_key(key),
          scratch_channel(key)};
}

/// A script that declares an auxiliary key together with its lock and does nothing.
redis::Command declare_key(const LockKey& key, std::string (*auxiliary_key)(const LockKey&)) {
  return redis::eval_command("return 1", {key.get(), auxiliary_key(key)});
}

std::optional<Duration> parse_milliseconds(std::string_view text) {
  const auto ms = parse_integer<std::uint32_t>(text);
  return ms ? std::optional(Duration::milliseconds(*ms)) : std::nullopt;
}

/// Tests the permissions on a replica, which checks them before it rejects a write, and then reads
/// its clock: the first reply may be delayed while other connections are made.
class ReplicaCheck : public client::QueryHandler {
 public:
  ReplicaCheck(LockKey scratch_key, bool needs_record, std::size_t /*deployment*/)
      : key_(std::move(scratch_key)), needs_record_(needs_record) {}

  redis::Query::Batch next(const std::vector<Reply>& replies, Duration took) override {
    if (replies.empty()) {
      return {try_commands(key_), declare_key(key_, store::pause_key),
              declare_key(key_, store::occurrence_key)};
    }
    for (const Reply& each : replies) {
      if (is_request_failure(each.text) && !each.text.starts_with("READONLY"))
        request_error = redis::server_error_text(each.text);
    }
    const Reply& reply = replies.front();
    if (std::exchange(tried_, true)) {
      ahead = parse_clock_offset(reply, took);
      if (!ahead) clock_error = "TIME failed: " + redis::server_error_text(reply.text);
      return {};
    }
    denies_pause = redis::is_key_denied(replies[1].text);
    if (needs_record_) check_error(replies.back().text);
    check_error(reply.text);
    for (std::size_t i = 1; i + 1 < reply.elements.size(); i += 2) {
      if (is_required(reply.elements[i].text)) check_error(reply.elements[i + 1].text);
    }
    return {{"TIME"}};
  }
  std::optional<Duration> ahead;
  std::optional<redis::Failure> denial;
  bool denies_pause = false;
  std::string request_error;
  std::string clock_error;

 private:
  void check_error(const std::string& error) {
    if (redis::is_denied_by_acl(error) || redis::requires_authentication(error)) {
      denial = redis::classify_error(error);
    }
  }

  const LockKey key_;
  const bool needs_record_;
  bool tried_ = false;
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
class MasterCheck : public client::QueryHandler {
 public:
  MasterCheck(const config::Config& config, LockKey scratch_key, std::size_t index)
      : key(std::move(scratch_key)),
        config_(config),
        in_cluster_(config.servers.urls[index].kind == redis::Url::Kind::cluster),
        db_(config.servers.urls[index].db) {
    facts.in_cluster = in_cluster_;
  }

  redis::Query::Batch next(const std::vector<Reply>& replies, Duration took) override {
    const std::size_t step = step_++;
    const std::string channel = scratch_channel(key);
    if (step == 0) return first_batch();
    if (step == 1) {
      parse_first_batch(replies);
      facts.not_redis = facts.failures.count("eval") == 0 && facts.tried &&
                        (replies[3].elements.empty() || replies[3].elements[0].text != channel);
      if (facts.not_redis) return {};
      return {{"TIME"}};
    }
    if (step == 2) facts.ahead = parse_clock_offset(replies.front(), took);
    if (step < kRoundTrips + 3) record_failure(step == 2 ? "time" : "ping", replies.front());
    if (step > 2 && step < kRoundTrips + 3) facts.round_trips.push_back(took);
    if (step < kRoundTrips + 2) return {{"PING"}};
    // These come last: if UNSUBSCRIBE is denied, the connection accepts no other command.
    if (step == kRoundTrips + 2) return {{"SUBSCRIBE", channel}, {"UNSUBSCRIBE", channel}};
    record_failure("subscribe", replies.front());
    record_failure("unsubscribe", replies.back());
    return {};
  }

  /// The fallbacks that a run would arrive at; see LeaseClient::simplify().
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
  /// Parses the replicas in a ROLE reply: address, port, offset.
  void parse_replicas(const Reply& all) {
    for (const Reply& entry : all.elements) {
      const int port = entry.elements.size() > 1 ? std::atoi(entry.elements[1].text.c_str()) : 0;
      if (port <= 0 || port > 65'535) continue;
      replicas.push_back(
          {.host = entry.elements[0].text, .port = static_cast<std::uint16_t>(port)});
    }
  }

  /// A script that declares the keys of an acquire and does nothing.
  redis::Command declare_keys(store::HistoryKey history) const {
    const std::vector<LockKey> slots = store::slot_keys(
        key, static_cast<std::uint32_t>(config_.lock.slot_keys.size()), in_cluster_);
    redis::Command command{"EVAL", "return 1", "", store::fence_key(slots.front())};
    for (const LockKey& slot : slots) command.push_back(slot.get());
    if (history != store::HistoryKey::none) command.push_back(store::history_key(key, history));
    command[2] = std::to_string(command.size() - 3);
    return command;
  }

  redis::Query::Batch first_batch() const {
    redis::Query::Batch batch{
        {"INFO"},
        {"ROLE"},
        {"CONFIG", "GET", "save"},
        try_commands(key),
        declare_keys(store::HistoryKey::none),
        declare_keys(store::HistoryKey::standard),
        declare_keys(store::HistoryKey::tagged),
        declare_key(key, store::occurrence_key),
        declare_key(key, store::pause_key),
        declare_key(key, [](const LockKey& lock) { return store::archive_key(lock, 0); })};
    if (in_cluster_) batch.push_back({"CLUSTER", "SLOTS"});
    if (in_cluster_) batch.push_back({"CONFIG", "GET", "cluster-node-timeout"});
    if (config_.servers.wait_replicas > 0) batch.push_back({"WAIT", "0", "0"});
    // Sample the keys. SCAN comes last: KeyDB does not reply to commands after it.
    batch.push_back({"SCAN", "0", "COUNT", "1000"});
    return batch;
  }

  void record_failure(const std::string& command, const Reply& reply) {
    if (reply.kind == Reply::Kind::error) facts.failures[command] = reply.text;
  }

  void parse_first_batch(const std::vector<Reply>& replies) {
    record_failure("info", replies[0]);
    record_failure("role", replies[1]);
    record_failure("config", replies[2]);
    record_failure("scan", replies.back());
    facts.tried = !replies[3].text.starts_with("MOVED");
    record_failure("eval", replies[3]);
    migrating = std::ranges::any_of(replies, [](const Reply& reply) {
      return reply.text.starts_with("ASK ") || redis::needs_fewer_keys(reply);
    });
    if (migrating) facts.failures["eval"] = "the hash slot is being migrated; retry afterwards";
    // Without a required password every command fails, so report only that.
    if (replies[3].text.starts_with("NOAUTH")) failure = redis::classify_unexpected(replies[3]);
    facts.keys_error = replies[4].text;
    if (redis::is_cross_slot(replies[5].text)) history_ = store::HistoryKey::tagged;
    facts.history_error = replies[history_ == store::HistoryKey::tagged ? 6 : 5].text;
    facts.record_error = replies[7].text;
    facts.pause_error = replies[8].text;
    facts.archive_error = replies[9].text;
    if (in_cluster_) record_failure("cluster", replies[10]);
    if (in_cluster_) record_failure("config", replies[11]);
    if (in_cluster_ && replies[11].elements.size() == 2) {
      cluster_node_timeout = parse_milliseconds(replies[11].elements[1].text);
    }
    if (config_.servers.wait_replicas > 0) record_failure("wait", replies[replies.size() - 2]);
    facts.info = redis::ServerInfo(replies[0]);
    if (!replies[1].elements.empty()) facts.role = printable(replies[1].elements[0].text);
    if (facts.role == "master" && replies[1].elements.size() > 2)
      parse_replicas(replies[1].elements[2]);
    if (replies[2].elements.size() == 2) facts.snapshots = replies[2].elements[1].text;
    parse_key_sample(replies.back());
    const std::vector<Reply>& failed = replies[3].elements;
    for (std::size_t i = 1; i + 1 < failed.size(); i += 2) {
      facts.failures[failed[i].text] = failed[i + 1].text;
    }
  }

  /// Without a prefix, locks cannot be distinguished from other keys.
  void parse_key_sample(const Reply& scan) {
    if (scan.elements.size() != 2 || facts.info.empty() || config_.lock.prefix.empty()) return;
    const std::vector<Reply>& keys = scan.elements[1].elements;
    // An empty server may be a cache that has restarted.
    if (keys.empty() && !facts.info.has_keys_outside(db_)) return;
    facts.has_other_keys = facts.info.has_keys_outside(db_) ||
                           std::any_of(keys.begin(), keys.end(), [this](const Reply& sample) {
                             return !sample.text.starts_with(config_.lock.prefix) &&
                                    !sample.text.starts_with("{" + config_.lock.prefix);
                           });
  }

  const config::Config& config_;
  const bool in_cluster_;
  const std::uint32_t db_;
  std::size_t step_ = 0;
  store::HistoryKey history_ = store::HistoryKey::standard;
};

bool is_local(const redis::Url& url) {
  return std::all_of(url.endpoints.begin(), url.endpoints.end(), [](const redis::Endpoint& entry) {
    return !entry.socket_path.empty() || entry.host == "localhost" || entry.host == "::1" ||
           entry.host.starts_with("127.");
  });
}

/// A script cannot create several keys in a migrating hash slot, so another key is tried then.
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
  // With a single-server URL, clients never connect to the addresses of the replicas.
  const bool direct = config.servers.urls[node.server_index].kind != redis::Url::Kind::server;
  for (const ReplicaCheck& replica : client.query_nodes<ReplicaCheck>(
           node.server_index, node.replicas, node.key, config.lock.occurrence.exists())) {
    if (replica.denial) {
      facts.unusable_replicas.emplace_back(replica.server, *replica.denial);
    } else if (replica.failure &&
               (direct || replica.failure->cause == redis::Failure::Cause::unauthenticated)) {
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
  facts.user = config.servers.urls[node.server_index].user;
  facts.is_local = is_local(config.servers.urls[node.server_index]);
  entry.summary = summary_of(facts);
  entry.findings = findings_of(facts, config, os::wall_ms() / 1000);
  if (facts.in_cluster && (!node.replicas.empty() || facts.role.empty())) {
    entry.findings.push_back(check_cluster_failover(node.cluster_node_timeout, config.lock.timing));
  }
  return entry;
}

/// After another failure the scripts would only repeat it, and might leave their keys behind.
void check_scripts(const config::Config& config, const MasterCheck& node,
                   client::BatchClient& client, std::vector<Finding>& findings) {
  if (!node.facts.tried || std::ranges::count(findings, Severity::bad, &Finding::severity) > 0)
    return;
  findings.push_back(run_trial(config, client, node, node.trial_options())
                         .value_or(Finding{Severity::good, "scripts", "trial runs succeeded"}));
}

ServerFindings evaluate_sentinel(const config::Config& config, const SentinelCheck& node) {
  ServerFindings entry{.server = node.server, .summary = "Sentinel"};
  if (node.failure) {
    entry.findings.push_back({Severity::warning, "reachable", node.failure->reason});
    return entry;
  }
  const Reply& address = node.address;
  if (address.elements.size() != 2) {
    const std::string& error_text = address.text;
    entry.findings.push_back({Severity::warning, "master",
                              error_text.empty()
                                  ? "unknown master name; check the Sentinel's configuration"
                                  : printable(error_text)});
  } else {
    const std::string master = address.elements[0].text + ":" + address.elements[1].text;
    entry.findings.push_back({Severity::good, "master", printable(master)});
    if (is_request_failure(node.state.text)) {
      entry.findings.push_back({Severity::warning, kIncomplete,
                                fmt::format("SENTINEL MASTER failed: {}; repeat --check",
                                            redis::server_error_text(node.state.text))});
    }
    const std::string down_after = redis::master_field(node.state, "down-after-milliseconds");
    entry.findings.push_back(
        check_sentinel_failover(parse_milliseconds(down_after), config.lock.timing));
  }
  return entry;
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

/// One Sentinel is enough for an inspection, but a run needs a majority to acquire a lock.
void check_sentinel_majority(const config::Config& config,
                             const std::list<SentinelCheck>& sentinels,
                             std::vector<Finding>& findings) {
  std::map<std::size_t, std::size_t> replies;
  for (const SentinelCheck& node : sentinels)
    replies[node.server_index] += node.address.elements.size() == 2 ? 1U : 0U;
  for (const auto& [deployment, count] : replies) {
    const redis::Url& url = config.servers.urls[deployment];
    if (count >= core::quorum_of(url.endpoints.size())) continue;
    findings.push_back(
        {Severity::bad, "servers",
         fmt::format("{}: {} of {} Sentinels report a master, but a new lock requires "
                     "a majority; repair the others, or remove them from the URL",
                     url.display(), count, url.endpoints.size())});
  }
}

/// For each URL.
std::vector<std::vector<redis::Endpoint>> usable_masters(const config::Config& config,
                                                         const std::list<MasterCheck>& masters) {
  std::vector<std::vector<redis::Endpoint>> usable(config.servers.urls.size());
  for (const MasterCheck& node : masters) {
    if (!node.failure && !node.facts.not_redis) usable[node.server_index].push_back(node.endpoint);
  }
  return usable;
}

/// A definite failure takes precedence over an incomplete check.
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
  for (const SentinelCheck& node : sentinels) servers.push_back(evaluate_sentinel(config, node));
  std::vector<Finding> list = evaluate_list(config, masters);
  check_sentinel_majority(config, sentinels, list);
  const std::vector<Finding> pauses =
      check_pauses(config, client, usable_masters(config, masters), log);
  list.insert(list.end(), pauses.begin(), pauses.end());
  print_findings(config, servers, list);
  std::vector<bool> reached(config.servers.urls.size(), false);
  for (const MasterCheck& node : masters) {
    if (!node.failure) reached[node.server_index] = true;
  }
  const auto count = static_cast<std::size_t>(std::count(reached.begin(), reached.end(), true));
  if (count < core::quorum_of(reached.size())) {
    const bool refused = std::any_of(masters.begin(), masters.end(), [](const MasterCheck& node) {
      return node.failure && node.failure->kind == redis::Failure::Kind::refused;
    });
    log.error("too few servers are usable to acquire a lock");
    return refused ? config::kExitDenied : config::kExitUnavailable;
  }
  return findings_status(servers, list);
}

}  // namespace redlock::check
