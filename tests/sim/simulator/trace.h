// The event log of a simulation. It is always hashed, to verify determinism, and stored as text
// only on request.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/time.h"

namespace redlock::sim {

/// "a", "b", ... "z", "h26", ...
std::string host_name(std::size_t index);

class Trace {
 public:
  static constexpr std::size_t kNone = static_cast<std::size_t>(-1);

  explicit Trace(bool readable) : readable_(readable) {}

  /// `host` may be kNone. In `what`, %n expands to `server` + 1 and %v to `value`.
  void record(TimePoint now, std::size_t host, std::string_view what, std::size_t server = kNone,
              std::uint64_t value = 0);

  std::uint64_t hash() const { return hash_; }
  const std::vector<std::string>& lines() const { return lines_; }

 private:
  void fold(std::uint64_t what) { hash_ = (hash_ ^ what) * 0x100000001B3; }

  const bool readable_;
  std::uint64_t hash_ = 0xCBF29CE484222325;
  std::vector<std::string> lines_;
};

}  // namespace redlock::sim
