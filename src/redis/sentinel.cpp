#include "redis/sentinel.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/printable.h"
#include "base/text.h"
#include "redis/error_reply.h"

namespace redlock::redis {
namespace {

/// How long to wait for the other Sentinels once one has reported a master.
constexpr Duration kPatience = Duration::milliseconds(200);
/// After a majority has agreed, the grace period is the time that took, with this minimum.
constexpr Duration kMinPatience = Duration::milliseconds(20);

std::optional<Endpoint> master_in(const Reply& reply) {
  if (reply.kind != Reply::Kind::array || reply.elements.size() != 2) return std::nullopt;
  const std::string& host = reply.elements[0].text;
  const auto port = whole_number<std::uint16_t>(reply.elements[1].text);
  if (!port || host.empty()) return std::nullopt;
  return Endpoint{.host = host, .port = *port};
}

}  // namespace

Login login_to_sentinel(const Url& url, const SentinelLogin& login) {
  if (login.password || !login.user.empty() || !url.has_password()) {
    return {.tls = url.tls, .user = login.user, .password = login.password, .sentinel = true};
  }
  return {.tls = url.tls,
          .user = url.user,
          .password = url.password,
          .password_changes = url.password_changes,
          .on_demand = true,
          .sentinel = true};
}

Command master_address_request(const Url& url) {
  return {"SENTINEL", "get-master-addr-by-name", url.master};
}

Command master_state_request(const Url& url) {
  return {"SENTINEL", "master", url.master};
}

std::string master_field(const Reply& state, std::string_view name) {
  for (std::size_t i = 0; i + 1 < state.elements.size(); i += 2) {
    if (state.elements[i].text == name) return state.elements[i + 1].text;
  }
  return {};
}

Sentinels::Sentinels(const Outside& outside, const Url& url, SentinelLogin login, Done done)
    : outside_(outside),
      url_(url),
      login_(std::move(login)),
      done_(std::move(done)),
      patience_(outside.loop, [this] { finish(); }) {}

Sentinels::~Sentinels() = default;

void Sentinels::start(Duration limit, Need need) {
  stop();
  need_ = need;
  started_at_ = os::EventLoop::now();
  Query::Batch batch{master_address_request(url_)};
  if (need != Need::any) batch.insert(batch.begin(), master_state_request(url_));
  for (const Endpoint& sentinel : url_.endpoints) {
    inquiries_.push_back(std::make_unique<Inquiry>());
    Inquiry& one = *inquiries_.back();
    const auto next = [this, &one, batch](const std::vector<Reply>& replies, Duration) {
      if (replies.empty()) return batch;
      note(one, replies.back());
      if (replies.size() > 1) parse_state(one, replies.front());
      return Query::Batch();
    };
    const auto done = [this, &one] {
      one.over = true;
      if (one.query->failure()) one.failure = *one.query->failure();
      const std::string& reason = one.failure.reason;
      if (requires_login(reason) || is_denied_by_acl(reason)) {
        one.failure.reason += " (see --sentinel-password-file)";
      }
      judge();
    };
    one.query =
        std::make_unique<Query>(outside_, sentinel, login_to_sentinel(url_, login_), next, done);
    one.query->start(limit, need != Need::majority);
  }
}

void Sentinels::stop() {
  patience_.set(TimePoint::never());
  inquiries_.clear();
}

void Sentinels::note(Inquiry& inquiry, const Reply& answer) const {
  const auto misconfigured = [](const std::string& reason) {
    return with_reason(core::Answer::misconfigured, reason);
  };
  inquiry.master = master_in(answer);
  if (inquiry.master) return;
  if (answer.kind == Reply::Kind::nil) {
    inquiry.failure = misconfigured("it knows no master '" + printable(url_.master, 255) + "'");
  } else if (answer.kind != Reply::Kind::error) {
    inquiry.failure = misconfigured("it does not answer as a Sentinel does");
  } else if (answer.text.starts_with("ERR unknown command")) {
    inquiry.failure =
        misconfigured("it is no Sentinel; for a Redis server itself write redis://HOST:PORT");
  } else {
    inquiry.failure = judge_error(answer.text).outcome;
  }
}

void Sentinels::parse_state(Inquiry& inquiry, const Reply& state) {
  inquiry.epoch = whole_number<std::uint64_t>(master_field(state, "config-epoch")).value_or(0);
  // In the last two states the Sentinel already reports the new master.
  const std::string failover = master_field(state, "failover-state");
  inquiry.promotes =
      !failover.empty() && !failover.starts_with("reconf_") && failover != "update_config";
}

bool Sentinels::is_superseded(const Endpoint& master) const {
  std::uint64_t epoch = 0;
  for (const auto& inquiry : inquiries_) {
    if (inquiry->master == master) epoch = std::max(epoch, inquiry->epoch);
  }
  return std::ranges::any_of(inquiries_, [&](const auto& inquiry) {
    return inquiry->master == master ? inquiry->promotes : inquiry->epoch > epoch;
  });
}

/// Orders the masters: the one with the most votes, then the others in the URL's order.
Sentinels::Found Sentinels::found() const {
  std::vector<std::pair<std::ptrdiff_t, Endpoint>> votes;
  Found found;
  for (const auto& inquiry : inquiries_) {
    if (!inquiry->master) {
      // One retryable failure makes the whole result retryable.
      const core::Answer answer = inquiry->failure.answer;
      const bool may_pass = answer == core::Answer::unknown || answer == core::Answer::failed;
      std::string& all = found.failure.reason;
      if (all.empty()) found.failure.answer = answer;
      if (may_pass) found.failure.answer = core::Answer::unknown;
      if (inquiry->failure.transient) found.failure.transient = true;
      const std::string& reason = inquiry->failure.reason;
      all += fmt::format("{}Sentinel {}: {}", all.empty() ? "" : ", ",
                         inquiry->query->server().display(),
                         reason.empty() ? inquiry->query->pending() : reason);
      continue;
    }
    const auto known = std::find_if(votes.begin(), votes.end(), [&](const auto& vote) {
      return vote.second == *inquiry->master;
    });
    if (known == votes.end()) {
      votes.emplace_back(1, *inquiry->master);
    } else {
      ++known->first;
    }
  }
  const auto most = std::max_element(
      votes.begin(), votes.end(), [](const auto& a, const auto& b) { return a.first < b.first; });
  if (most != votes.end()) std::rotate(votes.begin(), most, most + 1);
  for (const auto& [count, master] : votes) found.masters.push_back(master);
  const auto majority = static_cast<std::ptrdiff_t>(inquiries_.size() / 2 + 1);
  found.agreed = !votes.empty() && votes.front().first >= majority;
  found.superseded = !votes.empty() && is_superseded(found.masters.front());
  return found;
}

void Sentinels::judge() {
  const Found all = found();
  const bool all_over = std::all_of(inquiries_.begin(), inquiries_.end(),
                                    [](const auto& inquiry) { return inquiry->over; });
  if ((all.agreed && need_ == Need::any) || all_over) return finish();
  if (all.masters.empty() || patience_.is_set()) return;
  const TimePoint now = os::EventLoop::now();
  if (need_ != Need::majority) return patience_.set(now + kPatience);
  if (all.agreed) patience_.set(now + std::clamp(now - started_at_, kMinPatience, kPatience));
}

void Sentinels::finish() {
  const Found all = found();
  stop();
  done_(all);
}

}  // namespace redlock::redis
