// Interns the lease states that the search reaches, and memoizes the steps of the real core::Lease.
#pragma once

#include <array>
#include <cstdint>
#include <cstring>
#include <deque>
#include <string>
#include <unordered_map>
#include <vector>

#include "core/lease.h"
#include "model/lease_text.h"
#include "model/record.h"

namespace redlock::model {

/// 0: no lease.
using LeaseId = std::uint32_t;
inline constexpr std::int64_t kNever = std::int64_t{1} << 60;

/// LeaseConfig::id of every run for an occurrence. Other runs are named by their relative_to()
/// index and sort first, so every run loses a tie, which only lengthens its pause.
inline constexpr const char* kOwnId = "self";

/// How COMMAND ended; `none` if the run has no result.
enum class Exit : std::uint8_t {
  none,
  success,
  failure,
  not_executable,
  stopped,   ///< with status 0 after TERM
  hung_up,   ///< with status 0 after a hangup
  forked,    ///< not at all, although --max-run has passed: the release of the exiting runner
  survived,  ///< with status 0 after that: the release of the keeper
};

/// One input, packed for bytewise comparison.
struct Input {
  enum Kind : std::uint8_t { begin, tick, link, reply, release, try_again, abandon };
  Kind kind = tick;
  std::uint8_t node = 0;
  std::uint8_t up = 0;          ///< link
  std::uint8_t to_release = 0;  ///< reply: to the pending release rather than the other request
  std::uint8_t reply_code = 0;
  std::uint8_t number = 0;  ///< reply: the fencing counter
  std::uint8_t raised = 0;
  std::uint8_t holder = 0;
  std::int32_t remaining = 0;
  Record starts = {};
  std::uint8_t has_starts = 0;
  Exit exit = Exit::none;  ///< release
  std::uint16_t unused = 0;
};

struct Effect {
  enum Kind : std::uint8_t { send, granted, lost, gave_up, released };
  Kind kind = send;
  std::uint8_t node = 0;
  core::RequestKind request = core::RequestKind::acquire;
  std::uint8_t attempt = 0;
  std::uint8_t fence = 0;
  bool everywhere = false;
  std::uint8_t agreeing = 0;  ///< granted: bit mask of the servers in the fencing quorum
  RecordRequest occurrence;   ///< send
  bool keeps_key = false;     ///< send: a release that leaves the key unchanged
  core::Refusal refusal = core::Refusal::unavailable;  ///< gave_up
  bool recorded = false;                               ///< released
  friend bool operator==(const Effect&, const Effect&) = default;
};

/// The result of one step.
struct Step {
  LeaseId lease = 0;
  std::vector<Effect> effects;
};

/// The observable state of a lease. Times are in nanoseconds from its last step.
struct LeaseSummary {
  core::Lease::State state = core::Lease::State::idle;
  std::uint8_t attempt = 0;
  std::uint8_t round = 0;
  core::Refusal refusal = core::Refusal::unavailable;  ///< meaningful only while rolling back
  std::int64_t wakeup = kNever;
  std::int64_t valid_for = 0;
  /// IDs of the interned per-server states.
  std::array<std::uint32_t, kNodes> views{};
};

class LeaseCache {
 public:
  /// Every random draw of every lease returns `random_bits`.
  LeaseCache(const core::LeaseConfig& config, std::uint64_t random_bits);
  LeaseCache(const LeaseCache&) = delete;
  LeaseCache& operator=(const LeaseCache&) = delete;

  /// A lease before Begin, connected to all servers.
  LeaseId fresh() const { return fresh_; }
  /// Applies `input` to the lease, `age` ns after its last step.
  const Step& step(LeaseId lease, std::int32_t age, const Input& input);
  /// The effects of such a step in a copy of the lease, which is then discarded.
  std::vector<Effect> step_copy(LeaseId lease, std::int32_t age, const Input& input);
  const LeaseSummary& summary(LeaseId lease) const { return summaries_[lease]; }
  /// LeaseText::sent_before() in nanoseconds.
  std::int64_t sent_before(LeaseId lease, std::size_t node, bool release) const;
  /// The lease with its servers in another order.
  LeaseId permuted(LeaseId lease, const Permutation& order);

  const core::Lease& lease(LeaseId lease) const { return leases_[lease]; }
  std::size_t leases() const { return leases_.size() - 1; }
  std::size_t steps() const { return steps_.size(); }
  const core::LeaseConfig& config() const { return config_; }

  /// Conversions between model and core types, also for uncached leases.
  static core::LeaseInput input_of(const core::Lease& lease, const Input& input);
  static std::vector<Effect> effects_of(const core::Lease& after,
                                        const core::LeaseEffects& core_effects);
  core::Lease concrete() const;

 private:
  struct StepKey {
    LeaseId lease;
    std::int32_t age;
    Input input;
    friend bool operator==(const StepKey& a, const StepKey& b) {
      return std::memcmp(&a, &b, sizeof(StepKey)) == 0;
    }
  };
  struct Hash {
    std::size_t operator()(const StepKey& key) const;
  };
  LeaseId intern(const core::Lease& lease);

  const core::LeaseConfig config_;
  const core::Random random_;
  std::deque<core::Lease> leases_;  ///< index 0 is a placeholder
  std::vector<LeaseSummary> summaries_;
  std::vector<std::array<LeaseId, kNodes * kNodes * kNodes>> permuted_;
  std::unordered_map<std::string, LeaseId> known_;
  std::unordered_map<std::string, std::uint32_t> views_;
  std::unordered_map<StepKey, Step, Hash> steps_;
  LeaseId fresh_ = 0;
};

}  // namespace redlock::model
