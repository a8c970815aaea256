// Detects a wrong clock from the replies to a scheduled run. The ID of an occurrence comes from the
// host's clock, so such a host runs the job at the wrong time and makes the others skip it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "core/run.h"

namespace redlock::report {

/// A smaller difference between two clocks is not reported. In seconds.
inline constexpr std::int64_t kMaxClockOffset = 60;

/// All times and offsets are in seconds.
class ClockCheck {
 public:
  /// `now` is this host's wall clock.
  void on_request(const core::Send& send, std::int64_t now);
  void on_reply(const core::ServerReply& reply, std::int64_t now);

  /// How far this host is ahead of the server that is closest to it; nullopt if none has reported
  /// its time.
  std::optional<std::int64_t> server_offset() const;

  struct Peer {
    core::PastRun run;
    /// How far its host was ahead of this one, derived from the age of its history entry.
    std::int64_t offset = 0;
  };
  /// The previous run, if a server has reported one with a result. This needs no permission for
  /// TIME, but does not show which of the two hosts is wrong.
  const std::optional<Peer>& peer() const { return peer_; }

 private:
  /// By server.
  std::map<std::size_t, std::int64_t> sent_;
  std::map<std::size_t, std::int64_t> offsets_;
  std::optional<Peer> peer_;
};

}  // namespace redlock::report
