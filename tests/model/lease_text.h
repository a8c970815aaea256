// Serializes the behaviour-relevant state of a lease: two leases with the same configuration and
// text respond identically to every input sequence, regardless of when they began. Times are
// relative to the last step, request IDs are dropped, and per-server rounds are reduced to flags.
// Members that are unused in the current phase or serve only diagnostics are omitted.
// cache_test.cpp validates this against leases that are never merged.
#pragma once

#include <array>
#include <cstddef>
#include <string>

#include "core/lease.h"

namespace redlock::model {

inline constexpr std::size_t kNodes = 3;
/// Maps each new index to the old index.
using Permutation = std::array<std::uint8_t, kNodes>;

class LeaseText {
 public:
  /// common() followed by server() for each server.
  static std::string serialize(const core::Lease& lease);
  /// The state that is not specific to a server.
  static std::string common(const core::Lease& lease);
  static std::string server(const core::Lease& lease, std::size_t node);
  /// The same lease with its servers in another order.
  static core::Lease permuted(const core::Lease& lease, const Permutation& order);

  /// The ID of the pending request, or of the pending release, on `node`.
  static core::RequestId request(const core::Lease& lease, std::size_t node, bool release);
  /// Its age at the last step; 0 if there is none.
  static Duration sent_before(const core::Lease& lease, std::size_t node, bool release);
  /// Whether the server counts towards the quorum for the fencing token.
  static bool agrees(const core::Lease& lease, std::size_t node);
  static unsigned attempt(const core::Lease& lease) { return lease.context_.attempt.get(); }
  static std::uint64_t round(const core::Lease& lease) { return lease.current_.renewal.round_; }
  static core::Refusal refusal(const core::Lease& lease) { return lease.retry_.refusal(); }
  /// The time since Begin.
  static Duration waited(const core::Lease& lease) { return lease.now() - lease.retry_.began_at_; }
  static TimePoint now(const core::Lease& lease) { return lease.now(); }
};

}  // namespace redlock::model
