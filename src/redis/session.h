// Turns an endpoint into a server that takes commands: finds its addresses, tries one after the
// other, shakes hands, logs in. Then commands go out in order and replies come back in that order.
// Knows nothing of locks, and does not reconnect once it is ready.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/time.h"
#include "core/node_io.h"
#include "os/event_loop.h"
#include "redis/connection.h"
#include "redis/endpoint.h"
#include "redis/lookup_cache.h"
#include "redis/reply.h"
#include "redis/tls.h"
#include "redis/url.h"

namespace redlock::redis {

/// What all sessions of a run share. All of it must outlive them.
struct Outside {
  os::EventLoop& loop;
  LookupCache& lookups;
  /// nullptr if no server is reached by TLS.
  Tls* tls = nullptr;
};

/// What to tell a server before anything else, and what it must be.
struct Login {
  bool tls = false;
  /// TLS: other host names that the server's certificate may be for.
  std::vector<std::string> names = {};
  std::string user = {};
  std::optional<std::string> password = {};
  /// The password comes from a file or a command, and `password` is only its initial value. It is
  /// fetched if there is none yet, or if the server rejects it.
  bool password_changes = false;
  /// It is also fetched before the first AUTH.
  bool refreshes_password = false;
  /// The credentials are sent only after Session::log_in().
  bool on_demand = false;
  std::uint32_t db = 0;
  /// It is a Sentinel.
  bool sentinel = false;
  /// It must be a master (ROLE); if it refuses to say, it is taken for one.
  bool master = false;
  /// It must be a node of a cluster.
  bool cluster = false;
  /// We must have the right to WAIT.
  bool waits = false;
};

/// For the server of `url`, or one that was found by it.
Login login_to(const Url& url);

/// Calls the listener from start() or the event loop, each time as the last step: the listener may
/// destroy the session. That hands what is queued to the kernel, closes, and reports nothing.
class Session {
 public:
  struct News {
    bool ready = false;
    std::vector<Reply> replies = {};
    /// What was published on channels that were subscribed to.
    std::vector<std::string> messages = {};
    /// ready: ROLE was refused, so it may be a replica.
    bool hides_role = false;
    /// The outcome of everything that is unanswered; nothing follows it.
    std::optional<core::Outcome> end = {};
  };
  using Listener = std::function<void(const News&)>;

  Session(const Outside& outside, Endpoint endpoint, Login login, Listener listener);
  ~Session();

  /// Begins. Ends by itself if it is not ready by `deadline`; waiting for a password has its own
  /// timeout. `allows_stale`: the last known addresses are used if the DNS lookup fails, or takes
  /// more than half of the time.
  void start(TimePoint deadline, bool allows_stale = false);
  /// Moves the deadline of start() forward to `deadline`, unless it is earlier already.
  void limit_to(TimePoint deadline);
  /// Whether credentials were withheld (Login::on_demand).
  bool can_log_in() const { return login_.on_demand; }
  /// Sends them, and reports `ready` again. Only when it is ready and no reply is due.
  void log_in();
  /// What it is waiting for, as the text of a timeout.
  std::string pending() const { return timeout_text(os::EventLoop::now() - started_at_); }
  /// Queues one command; only when it is ready.
  void command(const std::vector<std::string>& arguments) { connection_->command(arguments); }
  /// Sends what is queued.
  void flush() { connection_->flush(); }

  const Endpoint& endpoint() const { return endpoint_; }
  /// Only when it is ready, like the next one.
  int fd() const { return connection_->fd(); }
  std::optional<std::int64_t> certificate_ends() const { return connection_->certificate_ends(); }

 private:
  enum class State {
    resolving,   ///< waits for addresses
    connecting,  ///< waits for the socket to one of them, and for TLS
    fetching,    ///< waits for the password
    greeting,    ///< waits for the answers to AUTH, SELECT and other questions
    ready,
  };
  enum class Greeting { auth, select, role, cluster, wait };

  void resolve();
  void connect_to(const std::vector<Address>& addresses);
  void connect_next();
  void fail_address(core::Outcome failure);
  void on_news(const Connection::News& news);
  void on_connected();
  void on_alarm();
  void fetch_password();
  void on_password(const Result<std::string>& password);
  void on_greeting_failed(Greeting greeting, core::Outcome failure);
  void greet();
  void become_ready();
  std::optional<core::Outcome> judge(Greeting greeting, const Reply& reply) const;
  core::Outcome outcome_of(const Connection::Breakdown& breakdown) const;
  std::string timeout_text(Duration waited) const;
  void report(const News& news);
  void end(core::Outcome outcome);

  const Outside outside_;
  const Endpoint endpoint_;
  Login login_;
  const Listener listener_;

  State state_ = State::resolving;
  Subscription lookup_;
  /// Addresses not yet tried, and the first failure of the others.
  std::deque<Address> addresses_;
  Address address_;
  std::optional<core::Outcome> failure_;
  /// resolving: the addresses to fall back on.
  std::optional<std::vector<Address>> stale_;
  /// login_.password was fetched for this session.
  bool password_is_current_ = false;
  /// Why the server rejected an older password.
  std::optional<core::Outcome> rejection_;
  std::unique_ptr<Connection> connection_;
  std::deque<Greeting> greetings_;
  bool heard_ = false;
  /// How long it may take to become ready.
  Duration limit_;
  TimePoint started_at_;
  TimePoint deadline_;
  /// At the deadline; while it connects, when the next address gets its turn.
  os::Alarm alarm_;
};

}  // namespace redlock::redis
