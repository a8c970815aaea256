// A non-blocking hiredis connection to one address, optionally with TLS. Replies arrive in the
// order of the commands, interleaved with Pub/Sub messages. An error is reported once, as the last
// event. It does not resolve names, time out or reconnect. In a reply to SCAN, a name that is too
// long for a key of ours is empty.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "base/unique_fd.h"
#include "os/event_loop.h"
#include "redis/endpoint.h"
#include "redis/errors.h"
#include "redis/reply.h"
#include "redis/tls.h"

struct redisContext;

namespace redlock::redis {

/// The listener is called only from the event loop, at most once per iteration, and may destroy the
/// connection. The destructor flushes without blocking, closes the socket and reports nothing.
class Connection {
 public:
  /// The events of one loop iteration, which occurred in the order of the members.
  struct Events {
    bool connected = false;
    std::vector<Reply> replies;
    /// The payloads of Pub/Sub messages.
    std::vector<std::string> messages;
    std::optional<Failure> error;  ///< if set, there are no further events
  };
  using Listener = std::function<void(Events)>;

  /// Starts to connect; returns an error if that fails immediately, which is transient for a Unix
  /// socket with a full listen queue. SIGPIPE must be blocked or ignored. `tls` is nullptr for
  /// plain text.
  static Result<std::unique_ptr<Connection>> open(os::EventLoop& loop, const Address& address,
                                                  std::unique_ptr<TlsSession> tls,
                                                  Listener listener);
  ~Connection();

  /// Queues a command. Must not be called before Events::connected. After a connection error, even
  /// one that the listener has not seen yet, the command is dropped.
  void command(const std::vector<std::string>& arguments);
  int fd() const { return fd_; }
  /// Whether the server has accepted the socket, even if the connection has failed since.
  bool was_established() const { return context_ != nullptr; }
  bool in_handshake() const { return in_handshake_; }
  /// See TlsSession::certificates(); empty without TLS.
  Certificates certificates() const { return tls_ ? tls_->certificates() : Certificates(); }
  /// Writes queued commands without blocking; the event loop writes the rest.
  void flush();

 private:
  Connection(os::EventLoop& loop, UniqueFd fd, std::unique_ptr<TlsSession> tls, Listener listener);

  void on_ready(os::Readiness readiness);
  void finish_connecting();
  void handshake();
  void read();
  void on_reply(Reply reply);
  void check_error(bool handshake_failed = false);

  os::EventLoop& loop_;
  Listener listener_;
  int fd_ = -1;
  /// Owns the socket until it is connected; after that, hiredis owns it.
  UniqueFd connecting_;
  std::unique_ptr<TlsSession> tls_;
  bool in_handshake_ = false;
  bool has_replied_ = false;
  /// Declared after `tls_`, so that it is freed first.
  std::unique_ptr<redisContext, void (*)(redisContext*)> context_;
  /// The number of array elements so far in the reply being parsed.
  std::size_t elements_ = 0;
  std::size_t pending_replies_ = 0;
  /// Set after a connection error, when the event loop has stopped watching the socket.
  bool failed_ = false;
  /// Why a write has failed. It is reported after the replies that have arrived before.
  std::optional<Failure> write_failure_;
  Events events_;
};

}  // namespace redlock::redis
