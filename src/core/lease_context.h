// The state that all parts of a lease (core/lease.h) share: the settings, the time, the pending
// requests to each server, and what the requests may have stored there.
//
// Invariant: each server has at most one pending request other than a release, followed by at most
// one release. An overdue request is not sent again, because its late reply still counts.
#pragma once

#include "core/deadlines.h"
#include "core/lease_types.h"
#include "core/random_delay.h"

namespace redlock::model {
class LeaseText;  // the model checker in tests/model compares private state
}

namespace redlock::core {

/// A request that has no reply yet.
struct PendingRequest {
  RequestId id;
  RequestKind kind = RequestKind::acquire;
  Attempt attempt;     ///< whose token the request carries
  FencingToken fence;  ///< see Request::fence
  TimePoint sent;      ///< the lease end counts from here
  /// When the request was passed to an established connection; never() until then.
  TimePoint written_at = TimePoint::never();
  bool hand_over = false;                        ///< see Request::hand_over
  std::optional<Start::State> start_state = {};  ///< the state of Request::start

  bool sets_key() const { return kind == RequestKind::acquire || kind == RequestKind::heal; }
};

/// A request and its reply. `outcome` is valid only during the current step.
struct CompletedRequest {
  std::size_t server;
  PendingRequest request;
  const Outcome& outcome;

  ReplyCode code() const { return outcome.reply_code; }
};

/// What is known about one server, across all attempts.
struct ServerState {
  ServerReport report;                            ///< its latest reply
  std::string id;                                 ///< see Outcome::server_id
  bool up = false;                                ///< the connection is established
  bool suspect = false;                           ///< see ServerLink::suspect
  std::optional<PendingRequest> pending;          ///< an acquire, heal, renew or queue
  std::optional<PendingRequest> pending_release;  ///< sent after `pending`
  TimePoint retry_at = TimePoint::never();        ///< when to repeat a failed renewal or release

  // What a release has to clean up.
  bool may_have_key = false;    ///< it may have the token of `key_attempt`
  Attempt key_attempt;          ///< the last attempt that may have set a key
  bool may_have_start = false;  ///< its record may list a start of this run as running
  bool in_history = false;      ///< its history lists this run, but not its end
  bool in_queue = false;        ///< it may have us in its wait queue, or may have notified us

  bool is_idle() const { return !pending && !pending_release; }
  bool is_setting_key() const { return pending && pending->sets_key(); }
};

struct LeaseContext {
  /// Gives `request` an ID, records it as pending, and emits Send.
  void send(std::size_t server, Request request);
  /// Records a lost or established connection. The latter marks the buffered requests as written.
  void set_link(const ServerLink& link);
  /// Removes the pending request to which `reply` belongs, and returns both.
  CompletedRequest complete(const ServerReply& reply);
  /// Returns `previous`, updated with the contents of `reply`.
  ServerReport report_of(const CompletedRequest& reply, ServerReport previous = {}) const;
  /// Makes `reply` the latest report of its server.
  void record_reply(const CompletedRequest& reply);
  /// Whether the server list has `server` twice. If so, sets `duplicate_of` in its report.
  bool detect_duplicate(std::size_t server);

  /// The delay after an error or a timeout. It is random, so that contenders do not retry together,
  /// and just long enough to avoid a busy loop during a short outage.
  Duration error_backoff() const;
  bool is_late() const { return now >= late_at; }
  std::size_t quorum() const { return quorum_of(servers.size()); }
  /// How many servers it takes to prevent a quorum.
  std::size_t blocking_count() const { return servers.size() - quorum() + 1; }
  /// How many servers satisfy `predicate`, which gets the index of each.
  template <class Predicate>
  std::size_t count(const Predicate& predicate) const {
    std::size_t matches = 0;
    for (std::size_t i = 0; i < servers.size(); ++i) matches += predicate(i) ? 1U : 0U;
    return matches;
  }
  /// The smallest value that a quorum of the servers does not exceed: 5 for the values 7, 2 and 5.
  /// `value_of` gets the index of each server.
  template <class ValueOf>
  auto quorum_bound(const ValueOf& value_of) const {
    std::vector<decltype(value_of(0))> values(servers.size());
    for (std::size_t i = 0; i < servers.size(); ++i) values[i] = value_of(i);
    std::ranges::sort(values);
    return values[quorum() - 1];
  }

  const LeaseConfig config;
  const Random& random;
  TimePoint now = TimePoint::past();   ///< the time of the current step
  TimePoint late_at = config.late_at;  ///< corrected for forward jumps of the wall clock
  Attempt attempt = {};                ///< the current one, which determines token and slot
  std::vector<ServerState> servers = std::vector<ServerState>(config.servers);
  std::uint64_t next_request = 1;  ///< the ID of the next request
  LeaseEffects effects = {};       ///< of the current step
};

}  // namespace redlock::core
