// Server discovery and connection setup for Node.
#include <algorithm>
#include <utility>

#include "redis/node.h"

namespace redlock::redis {
namespace {

/// The delay between discovery attempts. It is short, because the connect timeout is only seconds.
constexpr Duration kPause = Duration::milliseconds(100);
/// No failover is faster, so a server that became ready within this time is still the master.
constexpr Duration kQuick = Duration::milliseconds(250);

}  // namespace

void Node::look() {
  if (deadline_.is_never()) deadline_ = os::EventLoop::now() + limits_.connect;
  visiting_ = false;
  state_ = State::discovering;
  leads_ = router_.discover(limits_.connect, required_sentinels());
  if (!leads_.empty()) open_next();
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
  const Endpoint& here = session_->endpoint();
  const bool counts =
      router_.sentinels().need() == Sentinels::Need::all ? !found.masters.empty() : found.agreed;
  if (counts && found.masters.front() != here) {
    return give_up(transient("the Sentinels call " + found.masters.front().display() +
                             " the master now, not " + here.display()));
  }
  report_unconfirmed();
}

void Node::on_found(const Sentinels::Found& found) {
  // A lock or a release on that master would be lost.
  if (found.superseded) {
    return give_up(
        transient("a failover of " + found.masters.front().display() + " is in progress"));
  }
  if (state_ == State::ready) return confirm_master(found);
  if (found.masters.empty()) return give_up(found.failure);
  if (!found.agreed && wants_new_lock()) {
    const std::string& why = found.failure.reason;
    core::Outcome outcome =
        unknown("a new lock requires a majority of the Sentinels to name the same master, but " +
                (why.empty() ? "they disagree" : why));
    outcome.transient = found.failure.transient || found.masters.size() > 1;
    return give_up(outcome);
  }
  if (state_ == State::doubting && found.masters.front() == session_->endpoint()) {
    return become_ready();
  }
  // Restart the timeout, so that a delay of the Sentinels is not reported as the master's.
  if (failure_.reason.empty()) deadline_ = os::EventLoop::now() + limits_.connect;
  session_.reset();
  leads_.assign(found.masters.begin(), found.masters.end());
  open_next();
}

Login Node::login() const {
  Login login = login_to(url_);
  login.refreshes_password = password_used_;
  login.master = url_.kind == Url::Kind::sentinel;
  login.cluster = url_.kind == Url::Kind::cluster;
  login.waits = identity_.wait_replicas > 0;
  return login;
}

void Node::open_next() {
  const Endpoint to = leads_.front();
  leads_.pop_front();
  opened_at_ = os::EventLoop::now();
  session_ = std::make_unique<Session>(outside_, to, login(),
                                       [this](const Session::News& news) { on_news(news); });
  password_used_ = true;
  state_ = State::opening;
  // The remaining candidates get equal shares of the remaining time.
  const auto shares = static_cast<std::int64_t>(leads_.size()) + 1;
  // If DNS fails, a lease continues at the cached address; a new lock needs the current one.
  session_->start(opened_at_ + (deadline_ - opened_at_) / shares, !wants_new_lock());
}

/// After a slow connect, the master may have been replaced and not yet reconfigured.
void Node::on_ready() {
  const TimePoint now = os::EventLoop::now();
  if (url_.kind != Url::Kind::sentinel || now - opened_at_ <= kQuick) return become_ready();
  state_ = State::doubting;
  router_.sentinels().start(limits_.connect, required_sentinels());
}

/// Tries the next candidate. If a failover is possible, discovery repeats until the deadline.
void Node::try_on(core::Outcome failure) {
  if (url_.kind == Url::Kind::server) return give_up(failure);
  const bool hopeless =
      failure.answer != core::Answer::unknown && failure.answer != core::Answer::failed;
  router_.cluster().avoid(session_->endpoint());
  failure.reason = session_->endpoint().display() + ": " + failure.reason;
  // Unless a node of the cluster has redirected a request, there is no failover to wait for.
  const bool lost = url_.kind == Url::Kind::cluster && redirected_.empty();
  if (!lost && !hopeless) failure.transient = true;
  if (failure.transient) failure_.transient = true;
  if (!redirected_.empty() && unreachable_.reason.empty()) unreachable_ = failure;
  if (failure_.reason.empty()) failure_ = std::move(failure);
  const TimePoint now = os::EventLoop::now();
  if (now >= deadline_ || (leads_.empty() && (hopeless || lost))) return give_up(failure_);
  session_.reset();
  router_.sentinels().stop();
  if (!leads_.empty()) return open_next();
  state_ = State::pausing;
  alarm_.set(std::min(now + kPause, deadline_));
}

std::string Node::pending() const {
  if (state_ == State::idle || state_ == State::ready) return {};
  if (!failure_.reason.empty()) return failure_.reason;
  if (state_ != State::opening) return router_.sentinels().pending();
  if (url_.kind == Url::Kind::server) return session_->pending();
  return session_->endpoint().display() + ": " + session_->pending();
}

void Node::become_ready() {
  state_ = State::ready;
  deadline_ = TimePoint::never();
  failure_ = {};
  knows_hash_slots_ = false;
  if (identity_.several) peer_ = peer_of(session_->fd());
  if (sinks_.link) sinks_.link(Link::up);
  for (const Request& request : std::exchange(redirected_, {})) ask(request);
  if (!visiting_) {
    for (const Request& request : std::exchange(waiting_, {})) ask(request);
  }
  session_->flush();
  set_alarm();
}

}  // namespace redlock::redis
