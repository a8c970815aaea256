// The transition system of the model: enumerates and applies actions, and checks the properties.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "model/lease_cache.h"
#include "model/rules.h"
#include "model/state.h"

namespace redlock::model {

struct Violation {
  Property property = exclusion;
  std::string what;
};

/// The permutation of clients and servers that mapped a state to its canonical form.
struct Symmetry {
  Permutation order = {0, 1, 2};
  bool swapped = false;
};

class World {
 public:
  explicit World(const Rules& rules);

  State initial() const;
  /// Replaces `list` with the enabled actions.
  void actions(const State& state, std::vector<Action>& list) const;
  /// The next action if all clients release and no further fault occurs; nullopt if all have ended.
  std::optional<Action> next_towards_termination(const State& state) const;
  /// Applies the action and returns the first violation that it causes, if any.
  std::optional<Violation> apply(State& state, const Action& action);
  /// Symmetry reduction: maps states that differ only in client and server order to one state.
  Symmetry make_canonical(State& state);
  /// Checks the state invariants.
  std::optional<Violation> check_invariants(const State& state) const;

  const Rules& rules() const { return rules_; }
  LeaseCache& cache() { return cache_; }
  /// If `input_log` is set, it receives the lease inputs of the last action.
  struct LoggedInput {
    std::uint8_t client;
    LeaseId before;
    std::int32_t age;
    Input input;
    LeaseId after;
  };
  std::vector<LoggedInput>* input_log = nullptr;

 private:
  const LeaseSummary& summary(const Client& client) const { return cache_.summary(client.lease); }
  std::size_t quorum() const { return core::quorum_of(rules_.lease.servers); }
  bool considers_lease_valid(const Client& client) const;
  /// Whether the search bounds allow the client nothing but a release.
  bool at_search_bound(const Client& client) const;
  std::int64_t next_tick(const Client& client) const;
  bool may_advance_clock(const Client& client) const;
  /// How many messages would become delayed if time advanced now.
  std::size_t count_newly_delayed(const State& state) const;
  static bool becomes_delayed(const Client& client, const Link& link, const Message& message);
  std::optional<std::int32_t> next_deadline(const State& state) const;
  void client_actions(const State& state, std::uint8_t client, std::vector<Action>& list) const;
  void link_actions(const State& state, std::uint8_t client, std::uint8_t node,
                    std::vector<Action>& list) const;
  void reply_actions(const State& state, std::uint8_t node, std::vector<Action>& list) const;
  void server_actions(const State& state, std::uint8_t node, std::vector<Action>& list) const;

  // Transitions of servers, connections and time.
  void serve_next(std::uint8_t client, std::uint8_t node);
  void serve_orphan(std::uint8_t node, std::uint8_t which);
  void execute(std::uint8_t node, const Orphan& sender, Message& message);
  void disconnect(std::uint8_t client, std::uint8_t node);
  void connect(std::uint8_t client, std::uint8_t node);
  void fail_requests(std::uint8_t client, std::uint8_t node);
  /// Turns in-flight requests into orphans. If `broken`, they may be delayed indefinitely.
  void make_orphans(std::uint8_t client, std::uint8_t node, bool broken);
  void drop_inert_orphans(Server& server) const;
  void restart(std::uint8_t node);
  void advance_time();

  // Transitions of clients.
  void begin(std::uint8_t client, std::uint8_t floor);
  void end_process(std::uint8_t client, bool killed);
  void deliver_reply(std::uint8_t client, std::uint8_t node);
  void tick(std::uint8_t client);
  void check_awaited_votes(std::uint8_t client);
  void feed(std::uint8_t client, const Input& input);
  /// Without clocks a release without a start does nothing that expiry could not do.
  bool covered_by_expiry(const Message& message) const {
    return !rules_.timed && message.kind == Operation::release &&
           !message.occurrence.start.present();
  }
  bool can_prune_run(const Client& client) const;
  void perform(std::uint8_t client, const Effect& effect);
  void send(std::uint8_t client, const Effect& effect);
  void grant(std::uint8_t client, const Effect& effect);
  void check_order(std::uint8_t client, const Effect& effect);
  void check_released_everywhere(std::uint8_t client);
  void record_violation(Property property, std::string what);

  // The occurrence (world_occurrence.cpp).
  void job_actions(const State& state, std::uint8_t client, std::vector<Action>& list) const;
  void start_job(std::uint8_t client);
  void decline_job(std::uint8_t client);
  void fork_keeper(std::uint8_t client);
  void end_job(std::uint8_t client, Exit exit);
  void observe_attempt(std::uint8_t client);
  void count_vote(std::uint8_t client, std::uint8_t node, const Message& reply);
  void clear_votes(std::uint8_t client);
  void observe_record(const Server& server);
  void check_refusal(std::uint8_t client, core::Refusal why);
  void check_result_recorded(std::uint8_t client);
  static bool counts_unused_start(const State& state);

  const Rules rules_;
  LeaseCache cache_;
  State* state_ = nullptr;  ///< while an action is applied
  std::optional<Violation> violation_;
};

/// Formats one line of a trace; `symmetry` maps back to the names in the initial state.
std::string describe(const Action& action, const State& before, const State& after,
                     const Symmetry& symmetry);

}  // namespace redlock::model
