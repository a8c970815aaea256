// Distinct types for easily confused strings and numbers. For example, passing a lock name where a
// token is expected does not compile.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

namespace redlock {

/// Wraps a T that can be compared with and assigned from the same Tag only.
template <class Tag, class T>
class Strong {
 public:
  Strong() = default;
  explicit constexpr Strong(T value) : value_(std::move(value)) {}

  constexpr const T& get() const { return value_; }

  friend constexpr auto operator<=>(const Strong&, const Strong&) = default;

 private:
  T value_{};
};

/// The user-specified lock name: any non-empty byte string.
using LockName = Strong<struct LockNameTag, std::string>;
/// The Redis key of a lock: prefix + name, unescaped.
using LockKey = Strong<struct LockKeyTag, std::string>;
/// Proof of ownership: the whole value stored under the key, unique to one attempt.
using Token = Strong<struct TokenTag, std::string>;
/// The zero-based index of a server in the quorum.
using ServerIndex = Strong<struct ServerIndexTag, std::size_t>;
/// Increases with each acquisition of a lock. 0 means none.
using FencingToken = Strong<struct FencingTokenTag, std::uint64_t>;

}  // namespace redlock
