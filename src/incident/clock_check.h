// Estimates how far this host's clock differs from those of the servers and of the previous run.
#pragma once

#include <cstddef>
#include <map>
#include <optional>

#include "base/wall_time.h"
#include "core/run.h"

namespace redlock::incident {

/// Detects a wrong clock from the replies to a scheduled run. The ID of an occurrence comes from
/// the host's clock, so such a host runs the job at the wrong time and makes the others skip it.
class ClockCheck {
 public:
  /// Notes when an acquire was sent. `now`, here and in on_reply(), is this host's wall clock.
  void on_request(const core::Send& send, WallTime now);
  void on_reply(const core::ServerReply& reply, WallTime now);

  /// How far this host's clock is ahead of the server clock that differs least from it; nullopt if
  /// no server has reported its time.
  std::optional<Seconds> server_offset() const;

  struct Peer {
    core::PastRun run;
    /// How far the clock of `run`'s host was ahead of ours, judging by its history entry's age.
    Seconds offset = {};
  };
  /// The previous run and its clock offset, if a server has reported one with a result. This needs
  /// no permission for TIME, but does not show which of the two hosts is wrong.
  const std::optional<Peer>& peer() const { return peer_; }

 private:
  /// By server: when its last request was sent, and how far this host's clock is ahead of it.
  std::map<std::size_t, WallTime> sent_;
  std::map<std::size_t, Seconds> offsets_;
  std::optional<Peer> peer_;
};

}  // namespace redlock::incident
