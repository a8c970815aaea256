// Decides which node of one server gets the requests of a lease, and connects to it: asks the
// Sentinels or the Router, tries the candidates in turn, and waits for a failover where that can
// help. It sends no request itself, and does not reconnect once it is ready.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/time.h"
#include "os/event_loop.h"
#include "redis/cluster_routing.h"
#include "redis/endpoint.h"
#include "redis/errors.h"
#include "redis/sentinel.h"
#include "redis/session.h"
#include "redis/url.h"

namespace redlock::client {

/// The failure of all requests while the Sentinels replace `master`, because a lock or release on
/// the old master would be lost.
redis::Failure failover_of(const redis::Endpoint& master);

class MasterConnection {
 public:
  /// What the requests that wait for the connection need. It may change while connecting.
  struct Demand {
    bool new_lock = false;
    /// A renewal, heal or final release waits, which the lease cannot simply retry later.
    bool urgent = false;
    /// A cluster node has redirected one of the requests.
    bool redirected = false;
  };

  /// All callbacks must be set. They run in open(), open_at() or the event loop.
  struct Callbacks {
    std::function<Demand()> demand;
    /// The events of the session, except that `ready` means that the master is connected, and `end`
    /// that it was lost or that no node is left to try. After `end` it must call close().
    redis::Session::Listener events;
    /// Connecting to one node of a cluster or Sentinel group has failed; others may follow.
    std::function<void(const redis::Failure&)> unreachable;
  };

  /// `url` and `router` must outlive this object. `timeout` limits discovery, connecting and
  /// authentication together. With `checks_wait`, a node must permit the WAIT command.
  MasterConnection(const redis::IoContext& io, const redis::Url& url,
                   redis::SentinelCredentials credentials, redis::Router& router, Duration timeout,
                   bool checks_wait, Callbacks callbacks);

  /// Finds the master and connects to it. Requires is_closed().
  void open();
  /// Like open(), but starts with `node`, the target of a redirect.
  void open_at(const redis::Endpoint& node);
  /// Closes the connection or abandons the attempt, without calling a callback.
  void close();
  /// Changes the timeout. An attempt in progress ends at most `timeout` from now.
  void set_timeout(Duration timeout);

  bool is_closed() const { return state_ == State::closed; }
  bool is_ready() const { return state_ == State::ready; }
  /// Requires is_ready(). The reference is valid until close().
  redis::Session& session() { return *session_; }
  /// The error to report if the current attempt times out now; empty if there is none.
  std::string pending() const;

 private:
  enum class State {
    closed,
    discovering,  ///< waiting for the Sentinels
    backoff,      ///< waiting before the next connection attempt
    connecting,   ///< waiting for the session to become ready
    verifying,    ///< waiting for the Sentinels to confirm that the node is still the master
    ready,
  };

  void discover(TimePoint now);
  void ask_sentinels();
  void on_found(const redis::Sentinels::Found& found);
  void open_next(TimePoint now);
  void on_events(redis::Session::Events events);
  void on_session_ready();
  void become_ready();
  void on_connect_failed(redis::Failure failure);
  void on_backoff_ended();
  void fail(redis::Failure failure);

  const redis::IoContext io_;
  const redis::Url& url_;
  redis::Router& router_;
  Duration timeout_;
  const bool checks_wait_;
  const Callbacks callbacks_;
  redis::Sentinels sentinels_;

  State state_ = State::closed;
  /// The nodes that this connection attempt has not tried yet, and its first failure.
  std::deque<redis::Endpoint> candidates_;
  std::optional<redis::Failure> failure_;
  /// Why the previous attempt has failed; empty if it has succeeded.
  std::string previous_error_;
  TimePoint opened_at_;
  /// By when the server must be ready; valid only during an attempt.
  TimePoint deadline_;
  os::Alarm backoff_;
  std::unique_ptr<redis::Session> session_;
  bool password_used_ = false;
};

}  // namespace redlock::client
