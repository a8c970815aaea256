// The request rate stays bounded for any sequence of immediate replies.
#include <doctest/doctest.h>

#include <functional>
#include <iterator>
#include <random>
#include <string>
#include <variant>
#include <vector>

#include "core/lease.h"

namespace redlock::core {
namespace {

constexpr ReplyCode kReplyCodes[] = {
    ReplyCode::granted,          ReplyCode::held,   ReplyCode::foreign, ReplyCode::gone,
    ReplyCode::below_min_uptime, ReplyCode::failed, ReplyCode::refused, ReplyCode::misconfigured,
    ReplyCode::is_sentinel,      ReplyCode::unknown};
constexpr Duration kSpan = Duration::seconds(10);
/// Requests per second and server, averaged over kSpan.
constexpr std::int64_t kMaxRequestRate = 40;

using ReplyPolicy = std::function<ReplyCode(RequestKind)>;

Outcome outcome_of(ReplyCode reply_code) {
  Outcome outcome;
  outcome.reply_code = reply_code;
  outcome.reason = "test";
  outcome.holder.value.token = outcome.holder.id = reply_code == ReplyCode::held ? "other" : "";
  outcome.holder.slots.assign(3, "");
  return outcome;
}

/// Counts requests per server, given immediate replies, until the lease ends or kSpan elapses.
std::int64_t requests(const LeaseConfig& config, const ReplyPolicy& policy) {
  std::mt19937_64 rng(1);
  const Random random = [&rng] { return rng(); };
  Lease lease(config, random);
  TimePoint now = TimePoint::from_ns(1'000'000'000);
  const TimePoint end = now + kSpan;
  const std::int64_t max_requests =
      kMaxRequestRate * kSpan.ms() / 1000 * static_cast<std::int64_t>(config.servers) * 4;
  std::int64_t count = 0;
  std::vector<LeaseInput> inputs;
  for (std::size_t i = 0; i < config.servers; ++i) {
    inputs.emplace_back(ServerLink{.server = ServerIndex(i), .up = true});
  }
  inputs.emplace_back(Begin{});
  while (now < end && lease.state() != Lease::State::ended && count < max_requests) {
    for (std::size_t next = 0; next < inputs.size() && count < max_requests; ++next) {
      const LeaseInput input = inputs[next];
      for (const LeaseEffect& effect : lease.step(now, input)) {
        if (std::holds_alternative<Lost>(effect))
          inputs.emplace_back(Release{Duration::seconds(1)});
        const auto* const send = std::get_if<Send>(&effect);
        if (send == nullptr) continue;
        ++count;
        const ReplyCode reply_code = policy(send->request.kind);
        inputs.emplace_back(ServerReply{send->server, send->request.id, outcome_of(reply_code)});
      }
    }
    inputs = {Tick{}};
    now = std::max(now + Duration::microseconds(1), std::min(lease.wakeup(), end));
  }
  return count / static_cast<std::int64_t>(config.servers);
}

TEST_CASE("the request rate is bounded for every combination of fixed replies") {
  for (const std::size_t servers : {std::size_t{1}, std::size_t{3}}) {
    for (const std::uint32_t slots : {1U, 3U}) {
      for (const Duration wait : {Duration(), Duration::infinite()}) {
        for (const ReplyCode acquire : kReplyCodes) {
          for (const ReplyCode release : kReplyCodes) {
            for (const ReplyCode other : kReplyCodes) {
              LeaseConfig config;
              config.servers = servers;
              config.slots = slots;
              config.timing = Timing::for_ttl(Duration::seconds(30));
              config.limits.lock = {wait, WaitLimit::Source::wait};
              const std::int64_t sent = requests(config, [&](RequestKind kind) {
                const bool takes = kind == RequestKind::acquire || kind == RequestKind::heal;
                return takes ? acquire : kind == RequestKind::release ? release : other;
              });
              CHECK_MESSAGE(sent <= kMaxRequestRate * kSpan.ms() / 1000, "nodes ", servers,
                            ", slots ", slots, ", waits ", wait > Duration(), ", replies ",
                            static_cast<int>(acquire), " ", static_cast<int>(release), " ",
                            static_cast<int>(other));
            }
          }
        }
      }
    }
  }
}

TEST_CASE("the request rate is bounded for random replies") {
  for (std::uint64_t seed = 1; seed <= 300; ++seed) {
    std::mt19937_64 rng(seed);
    LeaseConfig config;
    config.servers = 1 + 2 * (rng() % 3);
    config.slots = 1 + static_cast<std::uint32_t>(rng() % 3);
    config.timing = Timing::for_ttl(Duration::seconds(30));
    config.limits.lock = rng() % 4 == 0 ? WaitLimit() : WaitLimit::unlimited();
    config.retakes = rng() % 2 == 0;
    const std::int64_t sent = requests(
        config, [&rng](RequestKind) { return kReplyCodes[rng() % std::size(kReplyCodes)]; });
    CHECK_MESSAGE(sent <= kMaxRequestRate * kSpan.ms() / 1000, "seed " << seed << ": " << sent);
  }
}

}  // namespace
}  // namespace redlock::core
