// Breadth-first search of the model's state space.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "model/fingerprint.h"
#include "model/world.h"

namespace redlock::model {

struct Result {
  std::uint64_t states = 0;
  std::uint64_t transitions = 0;
  std::uint32_t depth = 0;
  std::size_t leases = 0;  ///< distinct lease states
  std::size_t steps = 0;   ///< calls of Lease::step(); the others were cache hits
  double seconds = 0;
  /// Every state within the bounds was visited.
  bool complete = false;
  std::optional<Violation> violation;
  /// A shortest path from the initial state to the violation, one line per action.
  std::vector<std::string> trace;
};

/// The fingerprints of the visited states, numbered in discovery order, and the path to each.
class Visited {
 public:
  Visited();
  /// Returns the number of a new state, or nullopt if it was already visited.
  std::optional<std::uint32_t> add(const Fingerprint& state, std::uint32_t from, Action by);
  std::optional<std::uint32_t> find(const Fingerprint& state) const;
  std::size_t size() const { return entries_.size(); }
  /// The actions from the first state to this one.
  std::vector<Action> path_to(std::uint32_t number) const;

 private:
  struct Entry {
    Fingerprint state;
    std::uint32_t from;
    Action by;
  };
  std::size_t slot_of(const Fingerprint& state) const;
  void grow();

  std::vector<Entry> entries_;
  std::vector<std::uint32_t> slots_;  ///< number + 1; 0: empty
};

/// Exceeds the size of every model that is searched exhaustively.
constexpr std::uint64_t kMaxStates = 40'000'000;

/// Stops at the first violation, or with an incomplete result at `max_states`.
Result search(const Rules& rules, std::uint64_t max_states = kMaxStates);

/// Prints the result under `title`.
void report(const std::string& title, const Rules& rules, const Result& result);

}  // namespace redlock::model
