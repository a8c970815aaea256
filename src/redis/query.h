// Sends batches of commands to one node, each depending on the replies to the previous one. Used
// for discovery and inspection, not for locking.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/time.h"
#include "os/event_loop.h"
#include "redis/endpoint.h"
#include "redis/reply.h"
#include "redis/session.h"

namespace redlock::redis {

class Query {
 public:
  using Batch = std::vector<Command>;
  /// Returns the next batch, given the replies to the previous one (none at first) and its
  /// round-trip time. An empty batch ends the query.
  using Next = std::function<Batch(const std::vector<Reply>& replies, Duration elapsed)>;
  /// Called once, from the event loop, when the query has ended. May destroy the query.
  using Done = std::function<void()>;

  Query(const IoContext& io, const Endpoint& node, SessionOptions options, Next next, Done done);

  /// `timeout` applies to connecting, and to each batch. For `allows_stale` see Session::start().
  void start(Duration timeout, bool allows_stale = false);
  /// Lowers the timeout, also for the current step.
  void limit_to(Duration timeout);
  /// The error message to report if the current step, such as connecting, times out now.
  std::string pending() const;
  /// Why the query has ended early, if it has.
  const std::optional<Failure>& failure() const { return failure_; }
  /// How long the current step has lasted or, in `done`, the last one.
  Duration waited() const { return os::EventLoop::now() - step_started_; }
  const Endpoint& node() const { return node_; }
  /// See TlsSession::certificates(); empty without TLS.
  const Certificates& certificates() const { return certificates_; }

 private:
  void on_events(Session::Events events);
  void on_alarm();
  void next_batch(const std::vector<Reply>& replies);
  void send_batch();
  void end(std::optional<Failure> failure);

  const Endpoint node_;
  const Next next_;
  const Done done_;
  /// Null once the query has ended.
  std::unique_ptr<Session> session_;
  /// Fires when the current batch times out, and once more after the end to call `done_`.
  os::Alarm alarm_;
  Duration timeout_;
  TimePoint step_started_;
  /// The current batch, which is waiting for its replies.
  Batch batch_;
  std::vector<Reply> replies_;
  /// The first reply that has rejected the connection. It explains why the server then closes it.
  std::optional<Failure> rejection_;
  std::optional<Failure> failure_;
  Certificates certificates_;
};

}  // namespace redlock::redis
