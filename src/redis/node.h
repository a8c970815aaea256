// One deployment, which the lock sees as one server: takes requests and gives exactly one outcome
// for each. Finds out where the server is now (a fixed address, what the Sentinels say, the owner
// of the key's slot in a cluster), keeps one connection as long as it works, and then searches
// again. Decides nothing about the lock, and never repeats a request that may have been executed.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/time.h"
#include "core/node_io.h"
#include "redis/cluster.h"
#include "redis/commands.h"
#include "redis/lock_text.h"
#include "redis/peer.h"
#include "redis/reply.h"
#include "redis/sentinel.h"
#include "redis/session.h"
#include "redis/url.h"

namespace redlock::redis {

/// How long a server is given.
struct NodeLimits {
  /// From the first request without a connection until the server is ready for it: finding it,
  /// connecting, logging in.
  Duration connect;
  /// For the oldest unanswered request on a ready connection; beyond it the connection is dropped
  /// as dead. Not the time that the lock waits for a vote, which is shorter.
  Duration silence;

  friend bool operator==(const NodeLimits&, const NodeLimits&) = default;
};

class Node {
 public:
  /// Takes the outcome of one request. Called from within send() or the event loop; must only note
  /// it down, not call back into the node.
  using Sink = std::function<void(core::RequestId, core::Outcome)>;

  /// Called when the connection comes up, goes down or turns out doubtful. While it is up, every
  /// unanswered request is on its way. May be called wherever a Sink may.
  enum class Link {
    down,
    up,
    doubtful,  ///< up, but its answers so far are not those of a server for locks
  };
  using LinkSink = std::function<void(Link)>;

  /// Called when the server says that our turn in the waiting line has come, or when it will
  /// (core::Called). May be called wherever a Sink may.
  struct Call {
    std::uint32_t turns = 0;
    std::uint32_t slot = 0;
  };
  using CallSink = std::function<void(const Call& call)>;

  /// Called with a line for the user: what works less well because we lack a right, or that the
  /// server may evict locks. May be called wherever a Sink may, and again with the same text.
  using NoticeSink = std::function<void(const std::string& text)>;

  struct Sinks {
    Sink outcome;
    LinkSink link = {};
    CallSink call = {};
    NoticeSink notice = {};
  };

  /// `identity` must outlive it. Destroying it hands what is queued on a ready connection to the
  /// kernel, closes, and reports nothing more.
  Node(Url url, SentinelLogin sentinel_login, NodeLimits limits, const Outside& outside,
       const LockIdentity& identity, Sinks sinks);
  Node(const Node&) = delete;
  Node& operator=(const Node&) = delete;
  ~Node();

  /// Queues one request behind all earlier ones. Requests are executed in the order in which they
  /// are sent as long as the connection lives; when it breaks, all that are unanswered end as
  /// `unknown`.
  void send(const core::Request& request);
  /// Replaces the limits, also for a connection or a reply that is pending.
  void set_limits(NodeLimits limits);
  /// Why there is no usable connection yet, as the text of a timeout; empty if none is being made.
  std::string pending() const;
  /// The connection's peer; nullopt without a connection, and if the lock has only one server.
  const std::optional<Peer>& peer() const { return peer_; }
  /// How messages name the server; never contains a password.
  const std::string& name() const { return name_; }

 private:
  enum class State {
    idle,      ///< no connection, nothing asked
    asking,    ///< waits for the answer of the Sentinels
    pausing,   ///< before the next try to connect
    opening,   ///< waits for a session to be ready
    doubting,  ///< it is, but the Sentinels must confirm that its server is still the master
    ready,     ///< requests go out as they come
  };
  enum class Question {
    script,
    role,
    wait,
    subscribe,
    unsubscribe,
    asking,
    hash_slots,
    heir,
    memory
  };
  /// One reply that is still to come.
  struct Expected {
    Question question = Question::script;
    /// script, role, wait, subscribe: the request whose outcome depends on it.
    Request request = {};
    /// role, wait, subscribe: what the script's reply said.
    Judgement claim = {};
    TimePoint since = {};
    /// subscribe: the script before it was not executed here.
    bool redirected = false;
    /// wait: the time limit of the next WAIT, what is left for all, and the last reply.
    Duration piece = {};
    Duration patience = {};
    Reply heard = {.kind = Reply::Kind::integer};

    /// Whether its reply is the last one that the outcome of `request` waits for.
    bool settles() const;
  };

  // Finding the server (node_connect.cpp).
  void look();
  void open_next();
  void ask_sentinels();
  void confirm_master(const Sentinels::Found& found);
  void on_found(const Sentinels::Found& found);
  void try_on(core::Outcome failure);
  Login login() const;
  void on_ready();
  void become_ready();

  // Asking and being answered (node.cpp).
  void ask(const Request& request);
  void expect(Question question, const Request& request);
  void on_news(const Session::News& news);
  void note_missing_right(const Reply& reply, const char* what) const;
  void on_reply(const Reply& reply);
  bool simplify(Request& request, const Judgement& verdict, const Reply& reply);
  void on_script_reply(const Request& request, const Reply& reply);
  void ask_wait(Expected expected);
  std::optional<Redirect> way_out(const Reply& reply);
  bool is_redirected(Request request, const Reply& reply);
  void reroute(const Request& request);
  void settle(const Request& request, Judgement verdict);
  bool wants_new_lock() const;
  void report_unconfirmed();
  void follow_redirect();
  void leave();
  void give_up(const core::Outcome& outcome);
  void set_alarm();
  void on_alarm();

  const Url url_;
  NodeLimits limits_;
  const Outside outside_;
  const LockIdentity& identity_;
  const Sinks sinks_;
  const std::string name_;
  const Commands commands_;
  Sentinels sentinels_;
  ClusterNodes cluster_;

  State state_ = State::idle;
  /// Places still to be tried, and why the first one failed.
  std::deque<Endpoint> leads_;
  core::Outcome failure_;
  /// Why a node could not be reached to which a request was redirected; until one is answered.
  core::Outcome unreachable_;
  /// When the session was begun.
  TimePoint opened_at_;
  /// By when the server must be ready; never() while no request needs a connection.
  TimePoint deadline_ = TimePoint::never();
  /// pausing: when to search again; ready: when an answer is overdue.
  os::Alarm alarm_;
  std::unique_ptr<Session> session_;
  bool password_used_ = false;
  bool asked_for_memory_ = false;
  std::optional<Peer> peer_;
  /// Requests that wait for a connection, then replies that are due on it, both oldest first.
  std::deque<Request> waiting_;
  std::deque<Expected> expected_;
  /// Sentinel: outcomes of renewals and releases whose server may no longer be the master. They are
  /// held back until the Sentinels have named the master, or until this time.
  std::vector<std::pair<core::RequestId, core::Outcome>> unconfirmed_;
  TimePoint confirm_until_;
  /// The first history key that the server has not rejected.
  HistoryKey history_ = HistoryKey::standard;
  /// The connection listens on a channel, and takes no other command before UNSUBSCRIBE.
  bool subscribed_ = false;
  /// Set by a reply after which this connection is not to be used any more.
  std::optional<std::string> drop_reason_;

  // Redis Cluster.
  /// Where to go once all replies are in, and the requests to send there before all others.
  std::optional<Redirect> redirect_;
  std::deque<Request> redirected_;
  int redirections_ = 0;
  /// Nodes that cannot serve, and do not know which one can.
  std::vector<Endpoint> useless_;
  /// The server was named for the redirected requests alone (ASK).
  bool visiting_ = false;
  bool knows_hash_slots_ = false;
};

}  // namespace redlock::redis
