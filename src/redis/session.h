// Sets up a connection to an endpoint: resolves it, tries each address, performs the TLS handshake
// and authenticates. Replies arrive in the order of the commands. A session is independent of locks
// and does not reconnect once it is ready.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/time.h"
#include "os/event_loop.h"
#include "redis/connection.h"
#include "redis/dns_and_password_lookups.h"
#include "redis/endpoint.h"
#include "redis/errors.h"
#include "redis/reply.h"
#include "redis/tls.h"
#include "redis/url.h"

namespace redlock::redis {

/// The services that sessions share. They must outlive all sessions.
struct IoContext {
  os::EventLoop& loop;
  LookupCache& lookups;
  /// nullptr if no server uses TLS.
  Tls* tls = nullptr;
  /// There are several URLs, so a silent server is likelier to hang than to need another scheme.
  bool has_several_servers = false;
  /// The Endpoint::display() of each node that has replied. Copies of this context share it.
  std::shared_ptr<std::set<std::string>> replied = std::make_shared<std::set<std::string>>();
};

/// Credentials, and the checks that a server must pass before the session is ready.
struct SessionOptions {
  bool tls = false;
  /// TLS: additional host names to accept in the server's certificate.
  std::vector<std::string> names = {};
  std::string user = {};
  std::optional<std::string> password = {};
  /// The password comes from a file or a command, and `password` is only its initial value. It is
  /// fetched if there is none yet, or if the server rejects it.
  bool password_changes = false;
  /// With `password_changes`: fetch a new password before the first AUTH even if one is known.
  bool refreshes_password = false;
  /// A parent process may have removed the password; see Url::password_withheld.
  bool password_withheld = false;
  /// The credentials are sent only after Session::authenticate().
  bool on_demand = false;
  std::uint32_t db = 0;
  bool sentinel = false;
  /// Check with ROLE that the server is a master. The check passes if ROLE is denied.
  bool master = false;
  bool cluster = false;
  /// Check that the server permits the WAIT command.
  bool checks_wait = false;
};

/// The options for a node of `url` that stores data, as opposed to a Sentinel.
SessionOptions session_options(const Url& url);

/// The listener is called from start() or the event loop, and may destroy the session. The
/// destructor flushes without blocking, closes the connection and reports nothing.
class Session {
 public:
  struct Events {
    bool ready = false;
    std::vector<Reply> replies = {};
    /// The payloads of Pub/Sub messages.
    std::vector<std::string> messages = {};
    /// With `ready`: ROLE was denied, so the server may be a replica.
    bool role_denied = false;
    /// The failure of all pending commands. This is the last event.
    std::optional<Failure> end = {};
  };
  using Listener = std::function<void(Events)>;

  Session(const IoContext& io, Endpoint endpoint, SessionOptions options, Listener listener);

  /// Fails unless the session is ready within `timeout` after `since`; fetching a password has its
  /// own timeout. The error states `timeout`, however late this is called. With `allows_stale`,
  /// cached addresses are used if DNS fails or takes more than half of the time.
  void start(TimePoint since, Duration timeout, bool allows_stale = false);
  /// Shortens the deadline of start() to `deadline`, unless it is earlier already.
  void limit_to(TimePoint deadline);
  /// Whether there are credentials that authenticate() has yet to send (SessionOptions::on_demand).
  bool can_authenticate() const { return options_.on_demand; }
  /// Sends the `on_demand` credentials, and reports `ready` again. No reply may be pending.
  void authenticate();
  /// The error message to report if the current step, such as the DNS lookup, times out now.
  std::string pending() const { return timeout_text(os::EventLoop::now() - started_at_); }
  /// The error message for a command that has had no reply for `waited`.
  std::string no_reply_text(Duration waited) const;
  /// The end of a message about a reply that has timed out; may be empty.
  const char* timeout_hint() const { return io_.has_several_servers ? "" : tls_hint(); }
  /// Queues one command. The session must be ready.
  void command(const std::vector<std::string>& arguments) { connection_->command(arguments); }
  void flush() { connection_->flush(); }

  const Endpoint& endpoint() const { return endpoint_; }
  /// fd() and certificates() require a ready session.
  int fd() const { return connection_->fd(); }
  Certificates certificates() const { return connection_->certificates(); }

 private:
  enum class State {
    resolving,
    connecting,  ///< includes the TLS handshake
    fetching_password,
    setup,  ///< waiting for the replies to AUTH, SELECT and the checks
    ready,
  };
  enum class SetupStep { auth, select, role, cluster, wait };

  void connect_to(const std::vector<Address>& addresses);
  void connect_next();
  void fail_address(Failure failure);
  void on_events(Connection::Events events);
  void on_connected();
  void on_alarm();
  void fetch_password();
  void on_password(const Result<std::string>& password);
  void on_setup_failed(SetupStep setup, Failure failure);
  void send_setup();
  void become_ready();
  std::optional<Failure> check_setup_reply(SetupStep setup, const Reply& reply) const;
  /// Suggests TLS if the node has never replied: a TLS port closes a plain-text connection without
  /// a message, or stays silent.
  const char* tls_hint() const;
  std::string timeout_text(Duration waited) const;
  void report(Events events);
  void end(Failure failure);

  const IoContext io_;
  const Endpoint endpoint_;
  SessionOptions options_;
  const Listener listener_;

  State state_ = State::resolving;
  Subscription lookup_;
  /// The addresses not yet tried, the current one, and the failure of the first one that failed.
  std::deque<Address> addresses_;
  Address address_;
  std::optional<Failure> failure_;
  /// The addresses from an earlier lookup, which are used if the current one fails or is slow.
  std::optional<std::vector<Address>> stale_;
  /// Whether this session has fetched `options_.password`, so that fetching it again cannot help.
  bool password_is_current_ = false;
  /// The failure of AUTH with the previous password; reported if the new one is the same.
  std::optional<Failure> rejection_;
  std::unique_ptr<Connection> connection_;
  std::deque<SetupStep> setup_steps_;
  bool has_replied_ = false;
  /// How long the session may take to become ready.
  Duration timeout_;
  TimePoint started_at_;
  TimePoint deadline_;
  /// Fires at the deadline, or earlier to try the next address, cached addresses or old password.
  os::Alarm alarm_;
};

}  // namespace redlock::redis
