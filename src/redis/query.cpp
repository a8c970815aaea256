#include "redis/query.h"

#include <utility>

#include "base/printable.h"
#include "redis/error_reply.h"

namespace redlock::redis {

Query::Query(const Outside& outside, const Endpoint& server, Login login, Next next, Done done)
    : server_(server),
      next_(std::move(next)),
      done_(std::move(done)),
      session_(std::make_unique<Session>(outside, server, std::move(login),
                                         [this](const Session::News& news) { on_news(news); })),
      alarm_(outside.loop, [this] { on_alarm(); }) {}

void Query::start(Duration limit, bool allows_stale) {
  limit_ = limit;
  asked_ = os::EventLoop::now();
  session_->start(asked_ + limit, allows_stale);
}

void Query::limit_to(Duration limit) {
  if (!session_ || limit >= limit_) return;
  limit_ = limit;
  session_->limit_to(asked_ + limit);
  if (!batch_.empty()) alarm_.set(asked_ + limit);
}

std::string Query::pending() const {
  return session_ ? session_->pending() : "no answer";
}

void Query::on_news(const Session::News& news) {
  if (news.ready) {
    certificate_ends_ = session_->certificate_ends();
    batch_.empty() ? ask_next({}) : send_batch();
  }
  for (const Reply& reply : news.replies) {
    if (!session_) return;
    replies_.push_back(reply);
    if (replies_.size() < batch_.size()) continue;
    const std::vector<Reply> replies = std::exchange(replies_, {});
    if (session_->can_log_in() && requires_login(reply.text)) {
      alarm_.set(TimePoint::never());
      session_->log_in();
    } else {
      ask_next(replies);
    }
  }
  if (news.end && session_) end(news.end);
}

void Query::ask_next(const std::vector<Reply>& replies) {
  batch_ = next_(replies, os::EventLoop::now() - asked_);
  if (batch_.empty()) return end(std::nullopt);
  send_batch();
}

void Query::send_batch() {
  asked_ = os::EventLoop::now();
  alarm_.set(asked_ + limit_);
  for (const Command& command : batch_) session_->command(command);
  session_->flush();
}

void Query::end(std::optional<core::Outcome> failure) {
  failure_ = std::move(failure);
  session_.reset();
  alarm_.set(TimePoint::past());
}

void Query::on_alarm() {
  if (session_) return end(transient("no answer for " + printable(limit_)));
  const Done done = done_;
  done();  // may destroy this
}

}  // namespace redlock::redis
