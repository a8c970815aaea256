#include "redis/query.h"

#include <functional>
#include <utility>

#include "redis/errors.h"

namespace redlock::redis {

Query::Query(const IoContext& io, const Endpoint& node, SessionOptions options, Next next,
             Done done)
    : node_(node),
      next_(std::move(next)),
      done_(std::move(done)),
      session_(std::make_unique<Session>(io, node, std::move(options),
                                         std::bind_front(&Query::on_events, this))),
      alarm_(io.loop, [this] { on_alarm(); }) {}

void Query::start(Duration timeout, bool allows_stale) {
  timeout_ = timeout;
  step_started_ = os::EventLoop::now();
  session_->start(step_started_, timeout, allows_stale);
}

void Query::limit_to(Duration timeout) {
  if (!session_ || timeout >= timeout_) return;
  timeout_ = timeout;
  session_->limit_to(step_started_ + timeout);
  if (!batch_.empty()) alarm_.set(step_started_ + timeout);
}

std::string Query::pending() const {
  return session_ ? session_->pending() : "no reply";
}

void Query::on_events(Session::Events events) {
  if (events.ready) {
    certificates_ = session_->certificates();
    if (batch_.empty()) {
      next_batch({});
    } else {
      send_batch();
    }
  }

  for (Reply& reply : events.replies) {
    if (!session_) return;
    if (!rejection_ && reply.kind == Reply::Kind::error && rejects_connection(reply.text))
      rejection_ = classify_unexpected(reply);
    replies_.push_back(std::move(reply));
    if (replies_.size() < batch_.size()) continue;

    const std::vector<Reply> replies = std::exchange(replies_, {});
    if (session_->can_authenticate() && requires_authentication(replies.back().text)) {
      alarm_.set(TimePoint::never());
      rejection_.reset();
      session_->authenticate();
    } else {
      next_batch(replies);
    }
  }

  if (events.end && session_) end(rejection_ ? rejection_ : events.end);
}

void Query::next_batch(const std::vector<Reply>& replies) {
  batch_ = next_(replies, os::EventLoop::now() - step_started_);
  if (batch_.empty()) return end(std::nullopt);
  send_batch();
}

void Query::send_batch() {
  step_started_ = os::EventLoop::now();
  alarm_.set(step_started_ + timeout_);
  for (const Command& command : batch_) session_->command(command);
  session_->flush();
}

void Query::end(std::optional<Failure> failure) {
  failure_ = std::move(failure);
  session_.reset();
  alarm_.set(TimePoint::past());
}

void Query::on_alarm() {
  if (session_) return end(transient(session_->no_reply_text(timeout_)));
  const Done done = done_;
  done();  // may destroy this
}

}  // namespace redlock::redis
