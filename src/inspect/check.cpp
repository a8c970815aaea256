#include "inspect/check.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/printable.h"
#include "base/text.h"
#include "config/exit_code.h"
#include "core/validity.h"
#include "inspect/check_report.h"
#include "inspect/failover.h"
#include "inspect/findings.h"
#include "inspect/pipeline.h"
#include "os/clock.h"
#include "redis/error_reply.h"
#include "redis/lock_text.h"
#include "redis/scripts.h"
#include "report/server_watch.h"
#include "report/table.h"

namespace redlock::inspect {
namespace {

using redis::Reply;

constexpr std::size_t kRoundTrips = 10;
constexpr int kMaxScratchKeys = 4;

/// The offset of the server's clock from ours, assuming that it was read half a round trip ago.
std::optional<Duration> ahead_by(const Reply& time, Duration took) {
  if (time.elements.size() != 2) return std::nullopt;
  const std::int64_t ms = std::atoll(time.elements[0].text.c_str()) * 1000 +
                          std::atoll(time.elements[1].text.c_str()) / 1000;
  return Duration::milliseconds(ms - os::wall_ms()) + took / 2;
}

std::string scratch_channel(const LockKey& key) {
  return redis::wake_channel(key) + "check";
}

redis::Command try_commands(const LockKey& key) {
  return {"EVAL",
          redis::scripts::kTry,
          "3",
          key.get(),
          redis::fence_key(key),
          redis::waiters_key(key),
          scratch_channel(key)};
}

std::optional<Duration> parse_milliseconds(std::string_view text) {
  const auto ms = whole_number<std::uint32_t>(text);
  return ms ? std::optional(Duration::milliseconds(*ms)) : std::nullopt;
}

/// Tests the permissions on a replica, which checks them before it rejects a write, and then reads
/// its clock: the first reply may be delayed while other connections are made.
class ReplicaTalk : public redis::QueryHandler {
 public:
  ReplicaTalk(LockKey scratch_key, std::size_t /*deployment*/) : key_(std::move(scratch_key)) {}

  redis::Query::Batch next(const std::vector<Reply>& replies, Duration took) override {
    if (replies.empty()) return {try_commands(key_)};
    const Reply& reply = replies.front();
    if (std::exchange(tried_, true)) {
      ahead = ahead_by(reply, took);
      return {};
    }
    check_error(reply.text);
    for (std::size_t i = 1; i + 1 < reply.elements.size(); i += 2) {
      if (is_required(reply.elements[i].text)) check_error(reply.elements[i + 1].text);
    }
    return {{"TIME"}};
  }
  std::optional<Duration> ahead;
  std::optional<core::Outcome> denial;

 private:
  void check_error(const std::string& error) {
    if (redis::is_denied_by_acl(error) || redis::requires_login(error)) {
      denial = redis::judge_error(error).outcome;
    }
  }

  const LockKey key_;
  bool tried_ = false;
};

class SentinelCheck : public Pipeline {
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
class CheckTalk : public redis::QueryHandler {
 public:
  CheckTalk(const config::Config& config, LockKey scratch_key, std::size_t index)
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
      note_first(replies);
      facts.is_odd = facts.failures.count("eval") == 0 && facts.tried &&
                     (replies[3].elements.empty() || replies[3].elements[0].text != channel);
      if (facts.is_odd) return {};
      return {{"TIME"}};
    }
    if (step == 2) facts.ahead = ahead_by(replies.front(), took);
    if (step > 2 && step < kRoundTrips + 3) facts.round_trips.push_back(took);
    if (step < kRoundTrips + 2) return {{"PING"}};
    // These come last: if UNSUBSCRIBE is denied, the connection accepts no other command.
    if (step == kRoundTrips + 2) return {{"SUBSCRIBE", channel}, {"UNSUBSCRIBE", channel}};
    note_failure("subscribe", replies.front());
    note_failure("unsubscribe", replies.back());
    return {};
  }

  const LockKey key;
  /// The hash slot of `key` is being migrated, so the commands could not be tested.
  bool migrating = false;
  ServerFacts facts;
  std::vector<redis::Endpoint> replicas;
  std::optional<Duration> cluster_node_timeout;

 private:
  /// Parses the replicas in a ROLE reply: address, port, offset.
  void note_replicas(const Reply& all) {
    for (const Reply& one : all.elements) {
      const int port = one.elements.size() > 1 ? std::atoi(one.elements[1].text.c_str()) : 0;
      if (port <= 0 || port > 65'535) continue;
      replicas.push_back({.host = one.elements[0].text, .port = static_cast<std::uint16_t>(port)});
    }
  }

  /// A script that declares the keys of an acquire and does nothing.
  redis::Command declare_keys(redis::HistoryKey history) const {
    const std::vector<LockKey> slots = redis::slot_keys(
        key, static_cast<std::uint32_t>(config_.lock.slot_keys.size()), in_cluster_);
    redis::Command command{"EVAL", "return 1", "", redis::fence_key(slots.front())};
    for (const LockKey& slot : slots) command.push_back(slot.get());
    if (history != redis::HistoryKey::none) command.push_back(redis::history_key(key, history));
    command[2] = std::to_string(command.size() - 3);
    return command;
  }

  redis::Query::Batch first_batch() const {
    redis::Query::Batch batch{{"INFO"},
                              {"ROLE"},
                              {"CONFIG", "GET", "save"},
                              try_commands(key),
                              declare_keys(redis::HistoryKey::none),
                              declare_keys(redis::HistoryKey::standard),
                              declare_keys(redis::HistoryKey::tagged)};
    if (in_cluster_) batch.push_back({"CLUSTER", "SLOTS"});
    if (in_cluster_) batch.push_back({"CONFIG", "GET", "cluster-node-timeout"});
    if (config_.servers.wait_replicas > 0) batch.push_back({"WAIT", "0", "0"});
    // Sample the keys. SCAN comes last: KeyDB does not reply to commands after it.
    batch.push_back({"SCAN", "0", "COUNT", "1000"});
    return batch;
  }

  void note_failure(const std::string& command, const Reply& reply) {
    if (reply.kind == Reply::Kind::error) facts.failures[command] = reply.text;
  }

  void note_first(const std::vector<Reply>& replies) {
    note_failure("info", replies[0]);
    note_failure("role", replies[1]);
    facts.tried = !replies[3].text.starts_with("MOVED");
    note_failure("eval", replies[3]);
    migrating = std::ranges::any_of(replies, [](const Reply& reply) {
      return reply.text.starts_with("ASK ") || redis::needs_fewer_keys(reply);
    });
    if (migrating) facts.failures["eval"] = "the hash slot is being migrated; retry afterwards";
    // Without a required password every command fails, so report only that.
    if (replies[3].text.starts_with("NOAUTH")) failure = redis::judge_instead(replies[3]);
    facts.keys_error = replies[4].text;
    facts.history_error = replies[redis::is_cross_slot(replies[5].text) ? 6 : 5].text;
    if (in_cluster_) note_failure("cluster", replies[7]);
    if (in_cluster_ && replies[8].elements.size() == 2) {
      cluster_node_timeout = parse_milliseconds(replies[8].elements[1].text);
    }
    if (config_.servers.wait_replicas > 0) note_failure("wait", replies[replies.size() - 2]);
    facts.info = redis::ServerInfo(replies[0]);
    if (!replies[1].elements.empty()) facts.role = printable(replies[1].elements[0].text);
    if (facts.role == "master" && replies[1].elements.size() > 2)
      note_replicas(replies[1].elements[2]);
    if (replies[2].elements.size() == 2) facts.snapshots = replies[2].elements[1].text;
    note_others(replies.back());
    const std::vector<Reply>& failed = replies[3].elements;
    for (std::size_t i = 1; i + 1 < failed.size(); i += 2) {
      facts.failures[failed[i].text] = failed[i + 1].text;
    }
  }

  /// Without a prefix, locks cannot be distinguished from other keys.
  void note_others(const Reply& scan) {
    if (scan.elements.size() != 2 || facts.info.empty() || config_.lock.prefix.empty()) return;
    const std::vector<Reply>& keys = scan.elements[1].elements;
    // An empty server may be a cache that has restarted.
    if (keys.empty() && !facts.info.has_others_than(db_)) return;
    facts.serves_others = facts.info.has_others_than(db_) ||
                          std::any_of(keys.begin(), keys.end(), [this](const Reply& sample) {
                            return !sample.text.starts_with(config_.lock.prefix) &&
                                   !sample.text.starts_with("{" + config_.lock.prefix);
                          });
  }

  const config::Config& config_;
  const bool in_cluster_;
  const std::uint32_t db_;
  std::size_t step_ = 0;
};

bool is_local(const redis::Url& url) {
  return std::all_of(url.endpoints.begin(), url.endpoints.end(), [](const redis::Endpoint& one) {
    return !one.socket_path.empty() || one.host == "localhost" || one.host == "::1" ||
           one.host.starts_with("127.");
  });
}

/// A script cannot create several keys in a migrating hash slot, so another key is tried then.
std::list<CheckTalk> check_masters(const config::Config& config, redis::Survey& survey) {
  std::string key = config.lock.prefix + "redlock-run --check";
  for (int tries = 1;; ++tries) {
    auto masters = survey.query<CheckTalk>(redis::Scope::masters, config, LockKey(key));
    const bool migrating = std::ranges::any_of(masters, &CheckTalk::migrating);
    if (!migrating || tries == kMaxScratchKeys) return masters;
    key += '+';
  }
}

/// Adds the permissions and clocks of its replicas to the facts about a master.
void check_replicas(const config::Config& config, CheckTalk& visit, redis::Survey& survey) {
  if (visit.failure) return;
  ServerFacts& facts = visit.facts;
  // Behind one fixed name, clients never connect to the addresses of the replicas.
  const bool direct = config.servers.urls[visit.deployment].kind != redis::Url::Kind::server;
  for (const ReplicaTalk& replica :
       survey.query_nodes<ReplicaTalk>(visit.deployment, visit.replicas, visit.key)) {
    if (replica.denial) {
      facts.unusable_replicas.emplace_back(replica.server, *replica.denial);
    } else if (replica.failure && (direct || redis::requires_login(replica.failure->reason))) {
      facts.unusable_replicas.emplace_back(replica.server, *replica.failure);
    }
    if (replica.ahead && facts.ahead) {
      facts.replicas_ahead.emplace_back(replica.server, *replica.ahead - *facts.ahead);
    }
  }
}

Examined examine(const config::Config& config, const CheckTalk& visit) {
  Examined one{.server = visit.server};
  if (visit.failure) {
    const bool refused = visit.failure->answer == core::Answer::refused;
    one.findings.push_back(
        {report::Tone::bad, refused ? "access" : "reachable", visit.failure->reason});
    return one;
  }
  ServerFacts facts = visit.facts;
  facts.certificate_ends = visit.certificate_ends;
  facts.user = config.servers.urls[visit.deployment].user;
  facts.is_local = is_local(config.servers.urls[visit.deployment]);
  one.summary = summary_of(facts);
  one.findings = findings_of(facts, config, os::wall_ms() / 1000);
  if (facts.in_cluster && (!visit.replicas.empty() || facts.role.empty())) {
    one.findings.push_back(check_cluster_failover(visit.cluster_node_timeout, config.lock.timing));
  }
  return one;
}

Examined examine_sentinel(const config::Config& config, const SentinelCheck& visit) {
  Examined one{.server = visit.server, .summary = "Sentinel"};
  if (visit.failure) {
    one.findings.push_back({report::Tone::doubtful, "reachable", visit.failure->reason});
    return one;
  }
  const Reply& answer = visit.address;
  if (answer.elements.size() != 2) {
    const std::string& words = answer.text;
    one.findings.push_back(
        {report::Tone::doubtful, "master",
         words.empty() ? "it knows none of that name; see its configuration" : printable(words)});
  } else {
    const std::string master = answer.elements[0].text + ":" + answer.elements[1].text;
    one.findings.push_back({report::Tone::good, "master", printable(master)});
    const std::string down_after = redis::master_field(visit.state, "down-after-milliseconds");
    one.findings.push_back(
        check_sentinel_failover(parse_milliseconds(down_after), config.lock.timing));
  }
  return one;
}

std::vector<Finding> examine_list(const config::Config& config,
                                  const std::list<CheckTalk>& visits) {
  std::vector<Finding> findings;
  const std::string advice = report::list_advice(config.servers.urls.size());
  if (!advice.empty()) findings.push_back({report::Tone::doubtful, "servers", advice});
  std::map<std::string, const CheckTalk*> known;
  for (const CheckTalk& visit : visits) {
    if (visit.failure) continue;
    const std::string id = visit.facts.info.field("run_id");
    if (id.empty()) continue;
    const auto [twin, is_new] = known.emplace(id, &visit);
    if (is_new) continue;
    findings.push_back(
        {report::Tone::bad, "servers",
         fmt::format("{} and {} are the same server, which would vote twice: list it once",
                     twin->second->server, visit.server)});
  }
  return findings;
}

bool has_bad(const std::vector<Finding>& findings) {
  return std::any_of(findings.begin(), findings.end(),
                     [](const Finding& finding) { return finding.tone == report::Tone::bad; });
}

}  // namespace

int check_servers(const config::Config& config, redis::Survey& survey, Log& log) {
  std::list<CheckTalk> visits = check_masters(config, survey);
  const auto sentinels = survey.query<SentinelCheck>(redis::Scope::sentinels, config);
  std::vector<Examined> servers;
  servers.reserve(visits.size() + sentinels.size());
  for (CheckTalk& visit : visits) check_replicas(config, visit, survey);
  for (const CheckTalk& visit : visits) servers.push_back(examine(config, visit));
  for (const SentinelCheck& visit : sentinels) servers.push_back(examine_sentinel(config, visit));
  const std::vector<Finding> list = examine_list(config, visits);
  print_findings(config, servers, list);
  std::vector<bool> reached(config.servers.urls.size(), false);
  for (const CheckTalk& visit : visits) {
    if (!visit.failure) reached[visit.deployment] = true;
  }
  const auto count = static_cast<std::size_t>(std::count(reached.begin(), reached.end(), true));
  if (count < core::quorum_of(reached.size())) {
    const bool refused = std::any_of(visits.begin(), visits.end(), [](const CheckTalk& visit) {
      return visit.failure && visit.failure->answer == core::Answer::refused;
    });
    log.error("too few servers can be used for any lock");
    return refused ? config::kExitDenied : config::kExitUnavailable;
  }
  const bool bad =
      has_bad(list) || std::any_of(servers.begin(), servers.end(),
                                   [](const auto& one) { return has_bad(one.findings); });
  return bad ? config::kExitConfig : 0;
}

}  // namespace redlock::inspect
