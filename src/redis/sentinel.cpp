#include "redis/sentinel.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/printable.h"
#include "base/text.h"
#include "redis/errors.h"

namespace redlock::redis {
namespace {

/// How long to wait for the other Sentinels once one has reported a master.
constexpr Duration kGracePeriod = Duration::milliseconds(200);
/// Once a majority agrees, wait as long again for the other Sentinels, but at least this long.
constexpr Duration kMinGracePeriod = Duration::milliseconds(20);

std::optional<Endpoint> parse_master_address(const Reply& reply) {
  if (reply.kind != Reply::Kind::array || reply.elements.size() != 2) return std::nullopt;
  const std::string& host = reply.elements[0].text;
  const auto port = parse_port(reply.elements[1].text);
  if (!port || host.empty()) return std::nullopt;
  return Endpoint{.host = host, .port = *port};
}

void add_sentinel_failure(Failure& all, const Failure& failure, const Query& query) {
  if (all.reason.empty()) all.kind = failure.kind;
  // One retryable failure makes the whole result retryable.
  if (failure.is_unproven) {
    all.is_unproven = true;
  } else if (failure.is_retryable()) {
    all.kind = Failure::Kind::no_reply;
  }
  if (failure.transient) all.transient = true;

  const std::string reason = failure.reason.empty() ? query.pending() : failure.reason;
  if (!all.reason.empty()) all.reason += ", ";
  all.reason += fmt::format("Sentinel {}: {}", query.node().display(), reason);
}

}  // namespace

SessionOptions sentinel_session_options(const Url& url, const SentinelCredentials& credentials) {
  if (credentials.password || !credentials.user.empty() || !url.has_password()) {
    return {.tls = url.tls,
            .user = credentials.user,
            .password = credentials.password,
            .password_withheld = url.password_withheld,
            .sentinel = true};
  }

  return {.tls = url.tls,
          .user = url.user,
          .password = url.password,
          .password_changes = url.password_changes,
          .password_withheld = url.password_withheld,
          .on_demand = true,
          .sentinel = true};
}

std::string sentinel_failure_text(const Failure& failure, const Url& url) {
  // The usual advice would set the password of the URL, which is also sent to the master.
  if (failure.reason.starts_with("NOAUTH") && !url.password_withheld)
    return "NOAUTH (the Sentinel requires a password; use --sentinel-password-file)";
  if (failure.cause == Failure::Cause::unauthenticated)
    return failure.reason + " (see --sentinel-password-file)";
  if (failure.cause == Failure::Cause::denied_by_acl)
    return failure.reason + " (allow it in the Sentinel's ACL, or see --sentinel-user)";
  return failure.reason;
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

std::vector<Endpoint> promotable_replicas(const Reply& replicas) {
  std::vector<Endpoint> endpoints;
  for (const Reply& replica : replicas.elements) {
    const bool is_excluded = in_comma_list("s_down", master_field(replica, "flags")) ||
                             master_field(replica, "slave-priority") == "0";
    const auto port = parse_port(master_field(replica, "port"));
    if (port && !is_excluded) endpoints.push_back({master_field(replica, "ip"), *port});
  }
  return endpoints;
}

Sentinels::Sentinels(const IoContext& io, const Url& url, SentinelCredentials credentials,
                     Done done)
    : io_(io),
      url_(url),
      credentials_(std::move(credentials)),
      done_(std::move(done)),
      grace_timer_(io.loop, [this] { finish(); }) {}

void Sentinels::start(Duration timeout, Need need) {
  stop();
  need_ = need;
  started_at_ = os::EventLoop::now();

  Query::Batch batch{master_address_request(url_)};
  if (need != Need::any) batch.insert(batch.begin(), master_state_request(url_));

  for (const Endpoint& sentinel : url_.endpoints) {
    Vote& one = votes_.emplace_back();
    const auto next = [this, &one, batch](const std::vector<Reply>& replies, Duration) {
      if (replies.empty()) return batch;
      parse_address(one, replies.back());
      if (replies.size() > 1) parse_state(one, replies.front());
      return Query::Batch();
    };
    const auto done = [this, &one] {
      one.finished = true;
      if (one.query->failure()) one.failure = *one.query->failure();
      one.failure.reason = sentinel_failure_text(one.failure, url_);
      check_complete();
    };

    one.query = std::make_unique<Query>(io_, sentinel, sentinel_session_options(url_, credentials_),
                                        next, done);
    one.query->start(timeout, need != Need::majority);
  }
}

void Sentinels::stop() {
  grace_timer_.set(TimePoint::never());
  votes_.clear();
}

void Sentinels::parse_address(Vote& vote, const Reply& reply) const {
  vote.master = parse_master_address(reply);
  if (vote.master) return;

  if (reply.kind == Reply::Kind::nil) {
    vote.failure =
        misconfigured(fmt::format("unknown master name '{}'", printable(url_.master, 255)));
  } else if (reply.kind != Reply::Kind::error) {
    vote.failure = misconfigured("unexpected reply to SENTINEL; check the host and port");
  } else if (reply.text.starts_with("ERR unknown command")) {
    vote.failure = misconfigured(
        "not a Sentinel; for a Redis server, use redis://HOST:PORT (rediss with TLS)");
  } else {
    vote.failure = classify_unexpected(reply);
  }
}

void Sentinels::parse_state(Vote& vote, const Reply& state) {
  vote.epoch = parse_integer<std::uint64_t>(master_field(state, "config-epoch")).value_or(0);

  // The promotion is over in the states reconf_* and update_config, which report the new master.
  const std::string failover = master_field(state, "failover-state");
  vote.promotes =
      !failover.empty() && !failover.starts_with("reconf_") && failover != "update_config";
}

bool Sentinels::is_superseded(const Endpoint& master) const {
  std::uint64_t epoch = 0;
  for (const Vote& vote : votes_) {
    if (vote.master == master) epoch = std::max(epoch, vote.epoch);
  }

  return std::ranges::any_of(votes_, [&](const Vote& vote) {
    return vote.master == master ? vote.promotes : vote.epoch > epoch;
  });
}

/// Sums up the replies so far. The master with the most votes is first, the rest in URL order.
Sentinels::Found Sentinels::found() const {
  Found found;
  for (const Vote& vote : votes_) {
    if (!vote.master) {
      add_sentinel_failure(found.failure, vote.failure, *vote.query);
    } else if (!std::ranges::contains(found.masters, *vote.master)) {
      found.masters.push_back(*vote.master);
    }
  }
  if (found.masters.empty()) return found;

  const auto votes_for = [this](const Endpoint& master) {
    return std::ranges::count(votes_, std::optional(master), &Vote::master);
  };
  const auto winner = std::ranges::max_element(found.masters, {}, votes_for);
  std::rotate(found.masters.begin(), winner, winner + 1);

  found.agreed = votes_for(found.masters.front()) > std::ssize(votes_) / 2;
  found.superseded = is_superseded(found.masters.front());
  return found;
}

void Sentinels::check_complete() {
  const Found all = found();
  const bool all_finished = std::ranges::all_of(votes_, &Vote::finished);
  if ((all.agreed && need_ == Need::any) || all_finished) return finish();
  if (all.masters.empty() || grace_timer_.is_set()) return;

  const TimePoint now = os::EventLoop::now();
  if (need_ != Need::majority) return grace_timer_.set(now + kGracePeriod);
  if (all.agreed)
    grace_timer_.set(now + std::clamp(now - started_at_, kMinGracePeriod, kGracePeriod));
}

void Sentinels::finish() {
  const Found all = found();
  stop();
  done_(all);
}

}  // namespace redlock::redis
