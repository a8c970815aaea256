#include "redis/session.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/printable.h"
#include "redis/error_reply.h"

namespace redlock::redis {
namespace {

/// How long a new password is waited for before the previous one is tried.
constexpr Duration kMaxRefreshWait = Duration::milliseconds(100);

}  // namespace

Login login_to(const Url& url) {
  Login login{.tls = url.tls,
              .user = url.user,
              .password = url.password,
              .password_changes = url.password_changes,
              .db = url.db};
  // A cluster may announce its nodes by address while their certificates are for a common name.
  for (const Endpoint& seed : url.endpoints) {
    const bool named = url.kind == Url::Kind::cluster && !is_numeric(seed.host);
    if (named) login.names.push_back(seed.host);
  }
  return login;
}

Session::Session(const Outside& outside, Endpoint endpoint, Login login, Listener listener)
    : outside_(outside),
      endpoint_(std::move(endpoint)),
      login_(std::move(login)),
      listener_(std::move(listener)),
      alarm_(outside.loop, [this] { on_alarm(); }) {}

Session::~Session() = default;

void Session::start(TimePoint deadline, bool allows_stale) {
  started_at_ = os::EventLoop::now();
  limit_ = deadline - started_at_;
  deadline_ = deadline;
  addresses_ = known_addresses(endpoint_);
  if (!addresses_.empty()) return connect_next();
  if (allows_stale) stale_ = outside_.lookups.addresses(endpoint_).last();
  resolve();
}

void Session::resolve() {
  auto& shared = outside_.lookups.addresses(endpoint_);
  if (shared.is_reusable()) return connect_to(*shared.last());
  alarm_.set(stale_ ? deadline_ - limit_ / 2 : deadline_);
  lookup_ = shared.request([this](const Result<std::vector<Address>>& found) {
    if (found.ok()) return connect_to(found.value());
    if (stale_) return connect_to(*stale_);
    const Error& error = found.error();
    end(error.transient ? transient(error.message) : unknown(error.message));
  });
}

void Session::connect_to(const std::vector<Address>& addresses) {
  lookup_.reset();
  addresses_.assign(addresses.begin(), addresses.end());
  connect_next();
}

void Session::connect_next() {
  while (!addresses_.empty()) {
    address_ = addresses_.front();
    addresses_.pop_front();
    std::unique_ptr<TlsSession> tls;
    if (login_.tls) {
      std::vector<std::string> names{endpoint_.host};
      names.insert(names.end(), login_.names.begin(), login_.names.end());
      tls = outside_.tls->session(std::move(names), login_.sentinel);
    }
    auto opened = Connection::open(outside_.loop, address_, std::move(tls),
                                   [this](const Connection::News& news) { on_news(news); });
    if (opened.ok()) {
      connection_ = std::move(opened).value();
      state_ = State::connecting;
      // This address and the untried ones get equal shares of the time that is left.
      const TimePoint now = os::EventLoop::now();
      const auto shares = static_cast<std::int64_t>(addresses_.size()) + 1;
      alarm_.set(now + (deadline_ - now) / shares);
      return;
    }
    if (!failure_) failure_ = unknown(opened.error().message);
  }
  end(*failure_);
}

void Session::fail_address(core::Outcome failure) {
  if (!failure_) failure_ = std::move(failure);
  connection_.reset();
  connect_next();
}

void Session::log_in() {
  login_.on_demand = false;
  on_connected();
}

void Session::on_connected() {
  failure_.reset();
  if (!login_.password_changes || login_.on_demand || password_is_current_) return greet();
  const auto& shared = outside_.lookups.password();
  if (shared.last()) login_.password = shared.last();
  if (login_.password && (!login_.refreshes_password || shared.is_reusable())) return greet();
  fetch_password();
  // A slow command must not cost the lease while the previous password may still be valid.
  if (login_.password) alarm_.set(os::EventLoop::now() + std::min(limit_ / 4, kMaxRefreshWait));
}

void Session::fetch_password() {
  state_ = State::fetching;
  alarm_.set(TimePoint::never());
  lookup_ = outside_.lookups.password().request(
      [this](const Result<std::string>& password) { on_password(password); });
}

void Session::on_password(const Result<std::string>& password) {
  deadline_ = os::EventLoop::now() + limit_;
  if (!password.ok()) {
    // The file may be in the middle of being replaced.
    if (login_.password && !rejection_) return greet();
    return end(refused(password.error().message));
  }
  if (rejection_ && login_.password == password.value()) return end(*rejection_);
  login_.password = password.value();
  password_is_current_ = true;
  if (connection_) return greet();
  addresses_.push_front(address_);
  connect_next();
}

void Session::on_greeting_failed(Greeting greeting, core::Outcome failure) {
  const bool rejected = greeting == Greeting::auth && failure.answer == core::Answer::refused;
  if (!rejected || !login_.password_changes || password_is_current_) return end(std::move(failure));
  // Some servers close the connection after a failed AUTH, so the next one uses a new connection.
  connection_.reset();
  greetings_.clear();
  rejection_ = std::move(failure);
  const std::optional<std::string>& latest = outside_.lookups.password().last();
  if (latest && latest != login_.password) return on_password(*latest);
  fetch_password();
}

void Session::greet() {
  state_ = State::greeting;
  lookup_.reset();
  alarm_.set(deadline_);
  if (!login_.on_demand && (login_.password || !login_.user.empty())) {
    std::vector<std::string> auth{"AUTH"};
    // Redis 5 has only the default user, and its AUTH takes no user name.
    const bool is_default = login_.user.empty() || login_.user == "default";
    if (!is_default || !login_.password) auth.push_back(login_.user);
    auth.push_back(login_.password.value_or(""));
    connection_->command(auth);
    greetings_.push_back(Greeting::auth);
  }
  if (login_.db != 0) {
    connection_->command({"SELECT", std::to_string(login_.db)});
    greetings_.push_back(Greeting::select);
  }
  if (login_.master) {
    connection_->command({"ROLE"});
    greetings_.push_back(Greeting::role);
  }
  if (login_.cluster) {
    // Both fail outside of a cluster. ASKING affects the next command, and READWRITE is harmless.
    for (const char* command : {"ASKING", "READWRITE"}) {
      connection_->command({command});
      greetings_.push_back(Greeting::cluster);
    }
  }
  if (login_.waits) {
    connection_->command({"WAIT", "0", "0"});
    greetings_.push_back(Greeting::wait);
  }
  // No request may be pipelined with these: after a failed SELECT it would use the wrong database.
  if (!greetings_.empty()) return connection_->flush();
  become_ready();
  report({.ready = true});
}

void Session::become_ready() {
  state_ = State::ready;
  alarm_.set(TimePoint::never());
}

std::optional<core::Outcome> Session::judge(Greeting greeting, const Reply& reply) const {
  switch (greeting) {
    case Greeting::auth: {
      std::optional<core::Outcome> failure = judge_auth(reply);
      if (failure && !login_.password) {
        failure->reason += " (a user without a password; a password alone is :PASSWORD@ in a URL)";
      }
      return failure;
    }
    case Greeting::select:
      return judge_select(reply);
    case Greeting::role:
      return judge_role(reply);
    case Greeting::cluster:
      return judge_cluster(reply);
    case Greeting::wait:
      return judge_right_to_wait(reply);
  }
  RR_UNREACHABLE();
}

void Session::on_news(const Connection::News& news) {
  if (news.connected) return on_connected();
  heard_ = heard_ || !news.replies.empty();
  News ours;
  if (state_ == State::greeting) {
    for (const Reply& reply : news.replies) {
      const Greeting greeting = greetings_.front();
      greetings_.pop_front();
      if (auto failure = judge(greeting, reply)) {
        return on_greeting_failed(greeting, std::move(*failure));
      }
      ours.hides_role =
          ours.hides_role || (greeting == Greeting::role && reply.kind == Reply::Kind::error);
    }
    ours.ready = greetings_.empty();
    if (ours.ready) become_ready();
  } else {
    ours.replies = news.replies;
    ours.messages = news.messages;
  }
  if (news.breakdown) {
    if (news.breakdown->end == Connection::End::refused) {
      return fail_address(unknown(news.breakdown->reason));
    }
    ours.end = outcome_of(*news.breakdown);
  }
  if (state_ == State::ready || ours.end) report(ours);
}

core::Outcome Session::outcome_of(const Connection::Breakdown& breakdown) const {
  const std::string& reason = breakdown.reason;
  switch (breakdown.end) {
    case Connection::End::distrust:
      return refused(reason);
    case Connection::End::dismissed:
      return judge_error(reason).outcome;
    case Connection::End::not_redis:
      return not_redis(reason);
    case Connection::End::refused:
    case Connection::End::lost:
      break;
  }
  // A TLS port usually closes a plain-text connection without an error message.
  if (heard_ || login_.tls) return transient(reason);
  return transient(reason + " before any answer (is this a port for TLS? then write rediss://)");
}

void Session::report(const News& news) {
  const Listener listener = listener_;
  listener(news);  // may destroy this
}

void Session::end(core::Outcome outcome) {
  connection_.reset();
  lookup_.reset();
  report({.end = std::move(outcome)});
}

void Session::limit_to(TimePoint deadline) {
  if (state_ == State::ready || deadline >= deadline_) return;
  limit_ = deadline - started_at_;
  deadline_ = deadline;
  if (state_ != State::fetching) alarm_.set(deadline);
}

std::string Session::timeout_text(Duration waited) const {
  if (state_ == State::resolving) return dns_timeout_text(endpoint_.host);
  if (state_ == State::fetching) return password_timeout_text(waited);
  const std::string span = printable(waited);
  if (state_ == State::ready) return "no answer";
  if (state_ == State::greeting) return "connected, but no answer within " + span;
  if (connection_ && connection_->shakes_hands()) {
    return "no answer to TLS within " + span + " (is this a plain-text port? then write redis://)";
  }
  return "no connection within " + span;
}

void Session::on_alarm() {
  if (state_ == State::resolving && stale_) return connect_to(*stale_);
  if (state_ == State::fetching) return greet();
  core::Outcome timeout = transient(timeout_text(limit_));
  if (state_ == State::connecting && !addresses_.empty()) return fail_address(std::move(timeout));
  end(std::move(timeout));
}

}  // namespace redlock::redis
