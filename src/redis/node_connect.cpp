// Server discovery and connection setup for Node.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "redis/node.h"

namespace redlock::redis {
namespace {

/// The delay between discovery attempts. It is short, because the connect timeout is only seconds.
constexpr Duration kRetryDelay = Duration::milliseconds(100);
/// No failover is faster, so a server that became ready within this time is still the master.
constexpr Duration kMinFailoverTime = Duration::milliseconds(250);

}  // namespace

void Node::discover() {
  if (deadline_.is_never()) deadline_ = os::EventLoop::now() + timeouts_.connect;
  follows_ask_ = false;
  state_ = State::discovering;
  candidates_ = router_.discover(timeouts_.connect, required_sentinels());
  if (!candidates_.empty()) open_next();
}

bool Node::wants_new_lock() const {
  return !identity_.outer_fence &&
         std::any_of(waiting_.begin(), waiting_.end(), [](const auto& request) {
           return request.kind == core::RequestKind::acquire;
         });
}

/// A new lock needs a majority, because a minority may be partitioned together with an old master.
Sentinels::Need Node::required_sentinels() const {
  return wants_new_lock() ? Sentinels::Need::majority : Sentinels::Need::any;
}

/// A renewal is invalid only if a majority reports another master. A release is repeated at any
/// sign of a failover, because no later request would detect it.
void Node::confirm_master(const Sentinels::Found& found) {
  const Endpoint& current = session_->endpoint();
  const bool counts =
      router_.sentinels().need() == Sentinels::Need::all ? !found.masters.empty() : found.agreed;
  if (counts && found.masters.front() != current) {
    return fail_all(
        transient(fmt::format("the Sentinels report that the master has changed from {} to {}",
                              current.display(), found.masters.front().display())));
  }
  report_unconfirmed();
}

void Node::on_found(const Sentinels::Found& found) {
  // A lock or a release on that master would be lost.
  if (found.superseded) {
    return fail_all(
        transient(fmt::format("a failover of {} is in progress", found.masters.front().display())));
  }
  if (state_ == State::ready) return confirm_master(found);
  if (found.masters.empty()) return fail_all(found.failure);
  if (!found.agreed && wants_new_lock()) {
    const std::string& why = found.failure.reason;
    Failure failure =
        no_reply("a new lock requires a majority of the Sentinels to report the same master, but " +
                 (why.empty() ? "they disagree" : why));
    failure.transient = found.failure.transient || found.masters.size() > 1;
    return fail_all(failure);
  }
  if (state_ == State::verifying && found.masters.front() == session_->endpoint()) {
    return become_ready();
  }
  // Restart the timeout, so that a delay of the Sentinels is not reported as the master's.
  if (failure_.reason.empty()) deadline_ = os::EventLoop::now() + timeouts_.connect;
  session_.reset();
  candidates_.assign(found.masters.begin(), found.masters.end());
  open_next();
}

SessionOptions Node::make_options() const {
  SessionOptions options = session_options(url_);
  options.refreshes_password = password_used_;
  options.master = url_.kind == Url::Kind::sentinel;
  options.cluster = url_.kind == Url::Kind::cluster;
  options.checks_wait = identity_.wait_replicas > 0;
  return options;
}

void Node::open_next() {
  const Endpoint to = candidates_.front();
  candidates_.pop_front();
  opened_at_ = os::EventLoop::now();
  session_ = std::make_unique<Session>(
      io_, to, make_options(), [this](const Session::Events& events) { on_events(events); });
  password_used_ = true;
  state_ = State::connecting;
  // The remaining candidates get equal shares of the remaining time.
  const auto shares = static_cast<std::int64_t>(candidates_.size()) + 1;
  // If DNS fails, a lease continues at the cached address; a new lock needs the current one.
  session_->start(opened_at_ + (deadline_ - opened_at_) / shares, !wants_new_lock());
}

/// After a slow connect, the master may have been replaced and not yet reconfigured.
void Node::on_ready() {
  const TimePoint now = os::EventLoop::now();
  if (url_.kind != Url::Kind::sentinel || now - opened_at_ <= kMinFailoverTime)
    return become_ready();
  state_ = State::verifying;
  router_.sentinels().start(timeouts_.connect, required_sentinels());
}

/// Tries the next candidate. If a failover is possible, discovery repeats until the deadline.
void Node::on_connect_failed(Failure failure) {
  if (url_.kind == Url::Kind::server) return fail_all(failure);
  const bool permanent = !failure.is_retryable();
  router_.cluster().avoid(session_->endpoint());
  failure.reason = session_->endpoint().display() + ": " + failure.reason;
  // Unless a node of the cluster has redirected a request, there is no failover to wait for.
  const bool no_failover = url_.kind == Url::Kind::cluster && redirected_.empty();
  if (!no_failover && !permanent) failure.transient = true;
  if (failure.transient) failure_.transient = true;
  if (!redirected_.empty() && unreachable_.reason.empty()) unreachable_ = failure;
  if (failure_.reason.empty()) failure_ = std::move(failure);
  const TimePoint now = os::EventLoop::now();
  if (now >= deadline_ || (candidates_.empty() && (permanent || no_failover)))
    return fail_all(failure_);
  session_.reset();
  router_.sentinels().stop();
  if (!candidates_.empty()) return open_next();
  state_ = State::backoff;
  alarm_.set(std::min(now + kRetryDelay, deadline_));
}

std::string Node::pending() const {
  if (state_ == State::idle || state_ == State::ready) return {};
  if (!failure_.reason.empty()) return failure_.reason;
  if (state_ != State::connecting) return router_.sentinels().pending();
  if (url_.kind == Url::Kind::server) return session_->pending();
  return session_->endpoint().display() + ": " + session_->pending();
}

void Node::become_ready() {
  state_ = State::ready;
  deadline_ = TimePoint::never();
  failure_ = {};
  knows_hash_slots_ = false;
  if (identity_.multiple_servers) peer_ = peer_of(session_->fd());
  if (sinks_.link) sinks_.link(Link::up);
  for (const Request& request : std::exchange(redirected_, {})) send_script(request);
  if (!follows_ask_) {
    for (const Request& request : std::exchange(waiting_, {})) send_script(request);
  }
  session_->flush();
  set_alarm();
}

}  // namespace redlock::redis
