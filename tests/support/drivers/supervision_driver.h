// Drives a Supervision in unit tests, with a manual clock.
#pragma once

#include <doctest/doctest.h>

#include <csignal>
#include <cstdint>
#include <string>

#include "core/supervision.h"
#include "support/base/ms.h"

namespace redlock::core {

using test::ms;

inline constexpr TimePoint kT0 = TimePoint::from_ns(1'000'000'000'000);
inline constexpr TimePoint kValid = kT0 + Duration::seconds(20);

using State = Supervision::State;

inline SupervisionConfig config() {
  return {.timing = Timing::for_ttl(Duration::seconds(30))};
}

template <class T>
const T* find(const SupervisionEffects& effects) {
  for (const SupervisionEffect& effect : effects) {
    if (const T* one = std::get_if<T>(&effect)) return one;
  }
  return nullptr;
}

struct Driver {
  explicit Driver(const SupervisionConfig& c = config()) : s(c) {}
  SupervisionEffects step(const SupervisionInput& input) { return s.step(now, input); }
  SupervisionEffects after(Duration span) {
    now = now + span;
    return step(Tick{});
  }

  Supervision s;
  TimePoint now = kT0;
};

inline Granted granted() {
  return {.attempt = Attempt(1), .valid_until = kValid, .fence = FencingToken(9)};
}

inline Driver running(const SupervisionConfig& c = config()) {
  Driver d(c);
  static_cast<void>(d.step(granted()));
  static_cast<void>(d.step(Started{}));
  return d;
}

inline Driver in_state(State state) {
  Driver d = running();
  switch (state) {
    case State::waiting:
      return Driver();
    case State::running:
      break;
    case State::stopping:
      static_cast<void>(d.step(StopDeadlineReached{}));
      break;
    case State::killing:
      static_cast<void>(d.step(GuardDied{}));
      break;
    case State::keeping:
      static_cast<void>(d.step(MaxRunReached{}));
      static_cast<void>(d.step(Survivors{.is_watched = true}));
      break;
    case State::releasing:
      static_cast<void>(d.step(CommandEnded{{.value = 3}}));
      static_cast<void>(d.step(ProcessesEnded{}));
      break;
    case State::done:
      static_cast<void>(d.step(CommandEnded{{.value = 3}}));
      static_cast<void>(d.step(ProcessesEnded{}));
      static_cast<void>(d.step(Released{}));
      break;
  }
  REQUIRE(d.s.state() == state);
  return d;
}

/// The names of the effects, separated by spaces.
inline std::string effect_names(const SupervisionEffects& effects) {
  std::string text;
  for (const SupervisionEffect& effect : effects) {
    static constexpr const char* kNames[] = {
        "spawn",         "publish",       "stop",       "forward", "record",  "keeper",
        "leave",         "end_leftovers", "kill_guard", "kill",    "suspend", "renew",
        "suspend_lease", "retry",         "release",    "abandon", "finish"};
    if (!text.empty()) text += ' ';
    text += kNames[effect.index()];
  }
  return text;
}

}  // namespace redlock::core
