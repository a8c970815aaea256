#include "model/lease_cache.h"

#include <algorithm>
#include <csignal>

#include "base/assert.h"
#include "core/supervision.h"
#include "model/fingerprint.h"

namespace redlock::model {
namespace {

constexpr Duration kReleaseTimeout = Duration::milliseconds(200);

std::int64_t relative_ns(TimePoint when, TimePoint now) {
  if (when.is_never()) return kNever;
  if (when == TimePoint::past()) return -kNever;
  return (when - now).ns();
}

core::Starts starts_of(const Record& record) {
  core::Starts starts;
  for (std::size_t run = 0; run < kTags; ++run) {
    if (!record[run].present()) continue;
    starts.push_back({.run = run == 0 ? kOwnId : std::to_string(run),
                      .attempt = core::Attempt(record[run].attempt()),
                      .state = record[run].state()});
  }
  return starts;
}

RecordRequest record_request_of(const core::Request& request) {
  RecordRequest packed;
  if (request.reads_starts) {
    packed.limit = request.max_starts == 0 ? RecordRequest::kNoLimit
                                           : static_cast<std::uint8_t>(request.max_starts);
  }
  if (const std::optional<core::Start>& start = request.start) {
    packed.start = Entry(start->attempt.get(), start->state);
    if (start->run != kOwnId) packed.run = static_cast<std::uint8_t>(std::stoi(start->run));
  }
  return packed;
}

/// The release that the real Supervision requests with the last of `events`.
core::Release release_after(const std::vector<core::SupervisionInput>& events) {
  core::Supervision supervision(
      {.timing = core::Timing::for_ttl(core::kDefaultTtl), .fails_if_stopped = true});
  const core::Granted granted{core::Attempt(1), TimePoint() + core::kDefaultTtl, FencingToken(1)};
  static_cast<void>(supervision.step(TimePoint(), granted));

  core::SupervisionEffects effects = supervision.step(TimePoint(), core::Started{});
  for (const auto& input : events) effects = supervision.step(TimePoint(), input);

  const auto& release = std::get<core::Release>(effects.at(0));
  const TimePoint keep_until =
      release.keep_until.is_never() ? TimePoint::never() : TimePoint::past();
  return {.limit = kReleaseTimeout, .keep_until = keep_until, .end = release.end};
}

core::Release release_of(Exit exit) {
  const core::CommandEnded exit_0;
  const core::ProcessesEnded all_ended;
  const core::SignalArrived hangup{.number = SIGHUP, .has_terminal = true};
  const core::Survivors survivors{.is_watched = true};

  if (exit == Exit::none) return {.limit = kReleaseTimeout};
  if (exit == Exit::stopped)
    return release_after({core::SignalArrived{.number = SIGTERM}, exit_0, all_ended});
  if (exit == Exit::hung_up) return release_after({hangup, exit_0, all_ended});
  if (exit == Exit::forked)
    return release_after({core::MaxRunReached{}, survivors, core::KeeperStarted{}});
  if (exit == Exit::survived)
    return release_after({core::MaxRunReached{}, survivors, exit_0, all_ended});

  core::RunEnd end;
  end.verdict.ending =
      exit == Exit::not_executable ? core::Ending::not_executable : core::Ending::command_exited;
  end.verdict.value = exit == Exit::success ? 0 : 1;
  return {.limit = kReleaseTimeout, .end = end};
}

core::Outcome outcome_of(const Input& input, const core::LeaseConfig& config) {
  core::Outcome outcome;
  outcome.reply_code = static_cast<core::ReplyCode>(input.reply_code);
  outcome.fence = FencingToken(input.number);
  outcome.raised = input.raised != 0;
  outcome.holder.remaining = Duration::nanoseconds(input.remaining);
  if (input.holder != 0) outcome.holder.id = std::to_string(input.holder);
  if (input.has_starts != 0) outcome.starts = starts_of(input.starts);

  // Every holder counts as old enough to have missed a renewal, so only its TTL decides that.
  if (input.holder != 0 && !config.limits.expiry.is_none()) {
    outcome.holder.is_running = true;
    outcome.previous_run = {.id = outcome.holder.id, .age = Duration::seconds(60)};
  }
  return outcome;
}

}  // namespace

std::size_t LeaseCache::Hash::operator()(const StepKey& key) const {
  return fingerprint(&key, sizeof(key)).low;
}

LeaseCache::LeaseCache(const core::LeaseConfig& config, std::uint64_t random_bits)
    : config_(config), random_([random_bits] { return random_bits; }) {
  static_assert(sizeof(StepKey) == 28, "no padding: compared byte by byte");
  leases_.push_back(concrete());
  summaries_.emplace_back();
  permuted_.emplace_back();
  fresh_ = intern(leases_.front());
}

core::Lease LeaseCache::concrete() const {
  core::Lease lease(config_, random_);
  for (std::size_t i = 0; i < config_.servers; ++i) {
    RR_ASSERT(lease.step(TimePoint(), core::ServerLink{ServerIndex(i), true}).empty());
  }
  return lease;
}

LeaseId LeaseCache::intern(const core::Lease& lease) {
  std::array<std::string, kNodes> servers;
  std::string text = LeaseText::common(lease);
  for (std::size_t i = 0; i < config_.servers; ++i) {
    servers[i] = LeaseText::server(lease, i);
    text += '|' + servers[i];
  }
  const auto [known, is_new] = known_.try_emplace(text, static_cast<LeaseId>(leases_.size()));
  if (!is_new) return known->second;
  leases_.push_back(lease);
  permuted_.emplace_back();
  const TimePoint now = LeaseText::now(lease);
  LeaseSummary summary;
  summary.state = lease.state();
  summary.attempt = static_cast<std::uint8_t>(LeaseText::attempt(lease));
  summary.round = static_cast<std::uint8_t>(LeaseText::round(lease));
  summary.refusal = LeaseText::refusal(lease);
  summary.wakeup = relative_ns(lease.wakeup(), now);
  summary.valid_for = relative_ns(lease.valid_until(), now);
  for (std::size_t i = 0; i < config_.servers; ++i) {
    const auto number = static_cast<std::uint32_t>(views_.size());
    summary.views[i] = views_.try_emplace(servers[i], number).first->second;
  }
  summaries_.push_back(summary);
  return known->second;
}

core::LeaseInput LeaseCache::input_of(const core::Lease& lease, const Input& input) {
  const ServerIndex node(input.node);
  switch (input.kind) {
    case Input::begin:
      return core::Begin{};
    case Input::tick:
      return core::Tick{};
    case Input::link:
      return core::ServerLink{node, input.up != 0};
    case Input::reply:
      return core::ServerReply{node, LeaseText::request(lease, input.node, input.to_release != 0),
                               outcome_of(input, lease.config())};
    case Input::release:
      return release_of(input.exit);
    case Input::try_again:
      return core::TryAgain{};
    case Input::abandon:
      return core::Abandon{};
  }
  RR_UNREACHABLE();
}

std::vector<Effect> LeaseCache::effects_of(const core::Lease& after,
                                           const core::LeaseEffects& core_effects) {
  std::vector<Effect> effects;
  for (const core::LeaseEffect& effect : core_effects) {
    Effect converted;
    if (const auto* out = std::get_if<core::Send>(&effect)) {
      converted.node = static_cast<std::uint8_t>(out->server.get());
      converted.request = out->request.kind;
      converted.attempt = static_cast<std::uint8_t>(out->request.attempt.get());
      converted.fence = static_cast<std::uint8_t>(out->request.fence.get());
      converted.occurrence = record_request_of(out->request);
      converted.keeps_key = out->request.keep.is_infinite();
    } else if (const auto* granted = std::get_if<core::Granted>(&effect)) {
      converted.kind = Effect::granted;
      converted.attempt = static_cast<std::uint8_t>(granted->attempt.get());
      converted.fence = static_cast<std::uint8_t>(granted->fence.get());
      for (std::size_t i = 0; i < after.config().servers; ++i) {
        if (LeaseText::agrees(after, i)) converted.agreeing |= static_cast<std::uint8_t>(1U << i);
      }
    } else if (std::holds_alternative<core::Lost>(effect)) {
      converted.kind = Effect::lost;
    } else if (const auto* gave_up = std::get_if<core::GaveUp>(&effect)) {
      converted.kind = Effect::gave_up;
      converted.refusal = gave_up->why;
    } else if (const auto* released = std::get_if<core::Released>(&effect)) {
      converted.kind = Effect::released;
      converted.everywhere = released->everywhere;
      converted.recorded = released->recorded;
    } else {
      continue;  // Extended is covered by valid_until()
    }
    effects.push_back(converted);
  }
  return effects;
}

const Step& LeaseCache::step(LeaseId id, std::int32_t age, const Input& input) {
  const auto [known, is_new] = steps_.try_emplace(StepKey{id, age, input});
  if (is_new) {
    core::Lease lease = leases_[id];
    const TimePoint now = LeaseText::now(lease) + Duration::nanoseconds(age);
    const core::LeaseEffects effects = lease.step(now, input_of(lease, input));
    known->second.effects = effects_of(lease, effects);
    known->second.lease = intern(lease);
  }
  return known->second;
}

std::vector<Effect> LeaseCache::step_copy(LeaseId id, std::int32_t age, const Input& input) {
  core::Lease lease = leases_[id];
  const TimePoint now = LeaseText::now(lease) + Duration::nanoseconds(age);
  const core::LeaseEffects effects = lease.step(now, input_of(lease, input));
  return effects_of(lease, effects);
}

std::int64_t LeaseCache::sent_before(LeaseId lease, std::size_t node, bool release) const {
  return LeaseText::sent_before(leases_[lease], node, release).ns();
}

LeaseId LeaseCache::permuted(LeaseId id, const Permutation& order) {
  if (id == 0 || order == Permutation{0, 1, 2}) return id;
  const std::size_t index = order[0] + kNodes * (order[1] + kNodes * order[2]);
  if (permuted_[id][index] == 0) {
    const LeaseId other = intern(LeaseText::permuted(leases_[id], order));
    permuted_[id][index] = other;
  }
  return permuted_[id][index];
}

}  // namespace redlock::model
