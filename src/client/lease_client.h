// Sends the requests of a lease to one server, and reports exactly one outcome for each. It keeps
// one connection while that works, and then finds the master again through the Sentinels or the
// Router. It makes no locking decisions and never repeats a request that may have been executed.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/time.h"
#include "core/requests.h"
#include "redis/cluster_routing.h"
#include "redis/endpoint.h"
#include "redis/reply.h"
#include "redis/sentinel.h"
#include "redis/session.h"
#include "redis/url.h"
#include "store/keys.h"
#include "store/lease_scripts.h"

namespace redlock::client {

struct LeaseTimeouts {
  /// Limits discovery, connecting and authentication together, from the request that needs them.
  Duration connect;
  /// The connection is dropped when its oldest request has had no reply for this long. The lease's
  /// timeout for a vote is separate and shorter.
  Duration reply;

  friend bool operator==(const LeaseTimeouts&, const LeaseTimeouts&) = default;
};

class LeaseClient {
 public:
  /// The connection state. While the link is up, the lease treats every pending request as sent.
  enum class Link {
    down,
    up,
    suspect,  ///< up, but the replies suggest that the server cannot hold locks
  };

  /// A wait queue message: try to acquire `slot` after `turns` times core::kTurnDuration.
  struct Notification {
    std::uint32_t turns = 0;
    std::uint32_t slot = 0;
  };

  /// All callbacks must be set. They run in send() or the event loop, and must not call the client.
  struct Sinks {
    std::function<void(core::RequestId, core::Outcome)> outcome;
    std::function<void(Link)> link;
    std::function<void(const Notification&)> notification;
    /// Receives a warning about a missing permission or the eviction policy, possibly repeatedly.
    std::function<void(const std::string& text)> warning;
  };

  /// `lease` must outlive the client. The destructor flushes a ready connection without blocking,
  /// closes it and calls no sink.
  LeaseClient(redis::Url url, redis::SentinelCredentials sentinel_credentials,
              LeaseTimeouts timeouts, const redis::IoContext& io,
              const store::LeaseParameters& lease, Sinks sinks);

  /// Queues a request. Requests on one connection execute in order; if the connection fails, all
  /// pending requests complete as `unknown`.
  void send(const core::Request& request);
  /// Changes the timeouts, also for a connection attempt or a reply that is already pending.
  void set_timeouts(LeaseTimeouts timeouts);
  /// The error to report if the current connection attempt times out now; empty if there is none.
  std::string pending() const;
  /// The remote address; nullopt without a connection, or if the lock has only one server.
  const std::optional<redis::Peer>& peer() const { return peer_; }
  /// The server's name for messages; never contains a password.
  const std::string& name() const { return name_; }

 private:
  enum class State {
    idle,         ///< no connection and no request
    discovering,  ///< waiting for the Sentinels
    backoff,      ///< waiting before the next connection attempt
    connecting,   ///< waiting for the session to become ready
    verifying,    ///< waiting for the Sentinels to confirm that the node is still the master
    ready,        ///< requests are sent immediately
  };
  enum class CommandKind {
    script,
    role,
    wait,
    subscribe,
    ignored,  ///< its reply affects no outcome
    cluster_slots,
    cluster_nodes,
    memory
  };
  struct PendingReply {
    CommandKind command = CommandKind::script;
    /// The request whose outcome depends on the reply; only for script, role, wait and subscribe.
    store::Request request = {};
    /// For a ROLE, WAIT or SUBSCRIBE that follows a script: the parsed reply to that script.
    store::ParsedReply provisional = {};
    TimePoint since = {};
    /// For SUBSCRIBE: the script before it was redirected, so the reply to SUBSCRIBE is ignored.
    bool redirected = false;
    /// For wait: the timeout of the next WAIT, the time left for all of them, and the last reply.
    Duration wait_timeout = {};
    Duration wait_budget = {};
    redis::Reply last_reply = {.kind = redis::Reply::Kind::integer};

    /// Whether this is the last reply that the outcome of `request` waits for.
    bool completes_request() const;
  };

  // Discovery and connection setup.
  void discover();
  void open_next(TimePoint now);
  redis::Sentinels::Need required_sentinels() const;
  void confirm_master(const redis::Sentinels::Found& found);
  void on_found(const redis::Sentinels::Found& found);
  void on_connect_failed(redis::Failure failure);
  void on_ready();
  void become_ready();

  // Requests and replies.
  void send_script(const store::Request& request);
  void send_for_occurrence_channel(const char* command);
  store::ParsedReply parse_script_reply(const store::Request& request,
                                        const redis::Reply& reply) const;
  void enqueue(CommandKind kind, const redis::Command& command, const store::Request& request = {});
  void on_events(const redis::Session::Events& events);
  void on_reply(const redis::Reply& reply);
  bool simplify(store::Request& request, const redis::Reply& reply);
  void on_script_reply(const store::Request& request, const redis::Reply& reply);
  void send_wait(PendingReply pending_reply);
  bool is_redirected(store::Request request, const redis::Reply& reply);
  void reroute(const store::Request& request);
  void complete(const store::Request& request, store::ParsedReply parsed);
  bool wants_new_lock() const;
  void report_unconfirmed();
  void follow_redirect();
  void disconnect();
  void fail_all(const redis::Failure& failure);
  void set_alarm();
  void on_alarm();

  const redis::Url url_;
  LeaseTimeouts timeouts_;
  const redis::IoContext io_;
  const store::LeaseParameters& lease_;
  const Sinks sinks_;
  const std::string name_;
  redis::Sentinels sentinels_;
  redis::Router router_;

  State state_ = State::idle;
  /// The nodes that this connection attempt has not tried yet, and its first failure.
  std::deque<redis::Endpoint> candidates_;
  redis::Failure failure_;
  /// Why the target of a redirect was unreachable; cleared when a request completes.
  redis::Failure unreachable_;
  TimePoint opened_at_;
  /// By when the server must be ready; never() while no request needs a connection.
  TimePoint deadline_ = TimePoint::never();
  /// Fires at the end of the backoff, or when a reply or a confirmation is overdue.
  os::Alarm alarm_;
  std::unique_ptr<redis::Session> session_;
  bool password_used_ = false;
  bool eviction_checked_ = false;
  std::optional<redis::Peer> peer_;
  /// Requests that wait for a connection, then replies that are due on it, both oldest first.
  std::deque<store::Request> waiting_;
  std::deque<PendingReply> pending_replies_;
  /// With Sentinel: outcomes of renewals and releases that are held back until the Sentinels
  /// confirm that the node is still the master, or until `confirm_until_`.
  std::vector<std::pair<core::RequestId, core::Outcome>> unconfirmed_;
  TimePoint confirm_until_;
  /// The form of the history key to use: the first one that the server has not rejected.
  store::HistoryKey history_ = store::HistoryKey::standard;
  /// Becomes `skip` once the ACL has denied the pause key, so that later requests omit that key.
  store::PauseCheck pause_check_ = store::PauseCheck::read;
  /// Whether requests include the occurrence's archive key; false once the ACL has denied it.
  bool archives_ = true;
  /// Whether the connection is subscribed, so that UNSUBSCRIBE must precede the next command.
  bool subscribed_ = false;
  /// Why the connection must be closed after the current replies; nullopt if it is usable.
  std::optional<std::string> drop_reason_;

  // Redis Cluster.
  /// The redirect to follow once no reply is pending, and the requests to send there first.
  std::optional<redis::Redirect> redirect_;
  std::deque<store::Request> redirected_;
  int redirects_ = 0;
  /// Whether this connection was opened for an ASK, and is used only for the redirected requests.
  bool follows_ask_ = false;
  bool knows_hash_slots_ = false;
};

}  // namespace redlock::client
