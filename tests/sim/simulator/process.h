// A simulated process that can be paused. Its actions are queued in order until it resumes.
#pragma once

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

#include "sim/simulator/schedule.h"

namespace redlock::sim {

class Process {
 public:
  explicit Process(Schedule& schedule) : schedule_(schedule) {}

  bool paused() const { return paused_until_ > schedule_.now(); }
  /// When it last resumed; past() if never.
  TimePoint resumed_at() const { return resumed_at_; }
  /// Pauses until at least `until`, or until resume() if never().
  void pause(TimePoint until) {
    paused_until_ = std::max(paused_until_, until);
    if (until.is_never()) return;
    schedule_.at(until, [this] {
      if (!paused()) catch_up();
    });
  }
  void resume() {
    paused_until_ = TimePoint::past();
    catch_up();
  }
  /// Runs `what` now, or on resuming if paused.
  void when_running(std::function<void()> what) {
    if (paused() || !waiting_.empty()) {
      waiting_.push_back(std::move(what));
    } else {
      what();
    }
  }
  /// Resets the state for a new process.
  void end() {
    paused_until_ = TimePoint::past();
    waiting_.clear();
  }

 private:
  void catch_up() {
    resumed_at_ = schedule_.now();
    for (const auto& what : std::exchange(waiting_, {})) what();
  }

  Schedule& schedule_;
  TimePoint paused_until_ = TimePoint::past();
  TimePoint resumed_at_ = TimePoint::past();
  std::vector<std::function<void()>> waiting_;
};

}  // namespace redlock::sim
