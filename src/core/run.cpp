#include "core/run.h"

#include <algorithm>
#include <type_traits>
#include <utility>

namespace redlock::core {

Run::Run(const RunConfig& config, const Random& random)
    : lease_(config.lease, random), supervision_(config.supervision) {}

RunEffects Run::step(TimePoint now, const RunInput& input) {
  std::visit(
      [&]<class T>(const T& event) {
        if constexpr (std::is_convertible_v<T, LeaseInput>) feed_lease(now, event);
        if constexpr (std::is_convertible_v<T, SupervisionInput>) feed_supervision(now, event);
      },
      input);
  return std::exchange(effects_, {});
}

void Run::feed_lease(TimePoint now, const LeaseInput& input) {
  for (const LeaseEffect& effect : lease_.step(now, input)) {
    std::visit(
        [&]<class T>(const T& event) {
          effects_.emplace_back(event);
          if constexpr (std::is_convertible_v<T, SupervisionInput>) feed_supervision(now, event);
        },
        effect);
  }
}

void Run::feed_supervision(TimePoint now, const SupervisionInput& input) {
  for (const SupervisionEffect& effect : supervision_.step(now, input)) {
    std::visit(
        [&]<class T>(const T& event) {
          if constexpr (std::is_convertible_v<T, LeaseInput>) {
            feed_lease(now, event);
          } else {
            effects_.emplace_back(event);
          }
        },
        effect);
  }
}

TimePoint Run::wakeup() const {
  return std::min(lease_.wakeup(), supervision_.wakeup());
}

}  // namespace redlock::core
