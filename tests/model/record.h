// The record of one occurrence (core/occurrence.h), packed for bytewise comparison.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>

#include "base/assert.h"
#include "core/occurrence.h"

namespace redlock::model {

inline constexpr std::size_t kClients = 2;
/// Maximum number of runs per client.
inline constexpr std::size_t kRuns = 2;
inline constexpr std::size_t kTags = kClients * kRuns;

/// A zero-based index for one run of one client. Runs are numbered from 1.
constexpr std::uint8_t tag_of(std::size_t client, std::uint8_t run) {
  return static_cast<std::uint8_t>(client * kRuns + run - 1);
}

/// Converts a tag to the index by which the run `viewer` refers to it, and back. A run's own index
/// is 0. Messages and leases use these indices, which are invariant under swapping the clients.
constexpr std::uint8_t relative_to(std::size_t viewer, std::size_t tag) {
  static_assert(kClients == 2 && kRuns == 2);
  return static_cast<std::uint8_t>(viewer ^ tag);
}

using StartState = core::Start::State;

/// One run's start, or none.
class Entry {
 public:
  Entry() = default;
  Entry(std::uint32_t attempt, StartState state)
      : bits_(static_cast<std::uint8_t>(attempt << 2 | static_cast<unsigned>(state))) {
    RR_ASSERT(attempt > 0 && attempt < 64);
  }

  bool present() const { return bits_ != 0; }
  std::uint32_t attempt() const { return bits_ / 4U; }
  StartState state() const { return static_cast<StartState>(bits_ % 4); }
  bool is(StartState expected) const { return present() && state() == expected; }
  bool counts() const { return present() && state() != StartState::cancelled; }
  /// Of two entries of one run, a server keeps the higher rank. 0 if not present().
  std::uint32_t rank() const { return attempt() * 2 + (state() == StartState::running ? 0 : 1); }
  friend bool operator==(const Entry&, const Entry&) = default;

 private:
  std::uint8_t bits_ = 0;
};

/// Indexed by tag on a server, and relative_to() the sender in a reply.
using Record = std::array<Entry, kTags>;

inline bool has_success(const Record& record) {
  return std::ranges::any_of(record, [](Entry entry) { return entry.is(StartState::succeeded); });
}

/// The members of core::Request that concern the occurrence.
struct RecordRequest {
  static constexpr std::uint8_t kNoLimit = 255;

  /// 0 unless Request::reads_starts; otherwise Request::max_starts, or kNoLimit.
  std::uint8_t limit = 0;
  Entry start = {};
  std::uint8_t run = 0;  ///< of `start`, relative_to() the sender
  friend bool operator==(const RecordRequest&, const RecordRequest&) = default;
};

}  // namespace redlock::model
