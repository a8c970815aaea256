// For --check: collects the facts about each master.
#pragma once

#include <functional>
#include <list>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/log.h"
#include "check/findings.h"
#include "client/batch_client.h"
#include "config/config.h"
#include "store/keys.h"

namespace redlock::check {

/// Collects the ServerFacts of one master. `scratch_key` must not belong to a lock.
class MasterCheck : public client::Pipeline {
 public:
  MasterCheck(const config::Config& config, LockKey scratch_key, std::size_t index);

  const LockKey key;
  /// The hash slot of `key` is being migrated, so the commands could not be tested.
  bool migrating = false;
  ServerFacts facts;
  /// The addresses in the reply to ROLE. Clients may have to use others.
  std::vector<redis::Endpoint> replicas;
  /// In a cluster: the reply to CLUSTER SLOTS, and the setting cluster-node-timeout.
  redis::Reply hash_slots;
  std::optional<Duration> cluster_node_timeout;

 private:
  void probe(const char* name, redis::Command command, OnReply on_reply = {});
  void probe_setting(const char* name, const std::function<void(const std::string&)>& on_value);
  void probe_keys(Access access, redis::Command script);
  void probe_commands(bool with_queue);
  void probe_cluster();
  redis::Command declare_keys(store::HistoryKey history) const;

  void on_keys(Access access, const redis::Reply& reply);
  void on_role(const redis::Reply& reply);
  void on_commands(const redis::Reply& reply);
  void parse_key_sample(const redis::Reply& scan);
  void on_first_batch_done();
  void measure_round_trip();

  const config::Config& config_;
  /// The error for a script with the key of the wait queue, if the ACL has denied a key.
  std::string queue_denial_;
};

/// Checks all masters of all servers, in the order of the URLs. `config` must outlive the result.
std::list<MasterCheck> check_masters(const config::Config& config, client::BatchClient& client,
                                     Log& log);

/// Adds the permissions, clocks and certificates of its replicas to the facts about `master`.
/// `successors` are the addresses that runs can get after a failover; nullopt if they are unknown.
void check_replicas(const config::Config& config, client::BatchClient& client, MasterCheck& master,
                    const std::optional<std::vector<redis::Endpoint>>& successors);

/// How far a server's clock is ahead of ours: the smallest offset that fits its reply to TIME,
/// which `took` this long. Negative if the clock is behind.
std::optional<Duration> parse_clock_offset(const redis::Reply& time, Duration took);

/// Parses a setting that is a number of milliseconds.
std::optional<Duration> parse_milliseconds(std::string_view text);

}  // namespace redlock::check
