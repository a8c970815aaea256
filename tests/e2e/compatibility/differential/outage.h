// An outage of the servers during a step, and when the step has ended in relation to it.
#pragma once

#include <cstddef>
#include <string>

#include "support/base/wait.h"

namespace redlock::test::differential {

// Times are compared only with the three below. Each limit that a step can reach is seconds away
// from them: 1 s for a refused connection, 2 to 5 s for the generated limits and for one silent
// connection, and 15 s for the default --connect-timeout.

/// How long every run retries a refused connection.
constexpr milliseconds kMinRetryTime{1'000};
/// Shorter than that, but the first run also sees the outage while the others are starting.
constexpr milliseconds kBriefOutage{300};
constexpr milliseconds kLongOutage{8'000};
/// A step that lasts this long after the outage has begun is still waiting.
constexpr milliseconds kObservationTime{24'000};

/// Values of --schedule and --max-delay that depend on when the step starts.
inline const std::string kDueNow = "(due in this minute)";
inline const std::string kEndsSoon = "(ends in 4s)";

struct Outage {
  /// A stopped server fails a connection at once. A silent one accepts it, and never replies.
  /// The other kinds are permanent: the step has no password, or a wrong one.
  enum class Kind { stopped, silent, no_password, wrong_password };
  /// With `in_queue`, the lock is free when the servers return. With `in_command`, COMMAND ends
  /// at that time.
  enum class Begin { before_step, in_queue, in_command };
  enum class Length { brief, long_lasting, permanent };

  Kind kind = Kind::stopped;
  Length length = Length::long_lasting;
  /// How many of the scenario's servers are affected.
  std::size_t servers = 1;
  Begin begin = Begin::before_step;

  bool is_rejection() const { return kind == Kind::no_password || kind == Kind::wrong_password; }
  std::string text() const {
    constexpr const char* kBegins[] = {"before the step", "when the step is in the wait queue",
                                       "when COMMAND runs"};
    constexpr const char* kLengths[] = {"briefly", "for long", "permanently"};
    constexpr const char* kKinds[] = {" stopped ", " silent ", " without the password ",
                                      " with a wrong password "};
    return std::to_string(servers) + kKinds[static_cast<int>(kind)] +
           kLengths[static_cast<int>(length)] + ", " + kBegins[static_cast<int>(begin)];
  }
};

/// When a step has ended, in ascending order.
enum class End {
  /// Before the outage has lasted for kLongOutage. Also each step without an outage.
  at_once,
  /// Later, in a permanent outage.
  after_waiting,
  /// Also any end with a brief outage, because a busy machine would decide which came first.
  after_return,
  still_waiting
};

inline std::string name_of(End end) {
  constexpr const char* kNames[] = {"at once", "after waiting", "after the servers returned",
                                    "still waiting"};
  return kNames[static_cast<int>(end)];
}

}  // namespace redlock::test::differential
