// Error handling for invalid input and system failures. Use enums for expected outcomes and
// RR_ASSERT for bugs.
#pragma once

#include <string>
#include <utility>
#include <variant>

#include "base/assert.h"

namespace redlock {

/// A user-facing error. The message states the subject, the cause and the remedy.
struct Error {
  std::string message;
  /// A retry may succeed.
  bool transient = false;
};

/// Holds a T or an Error. Accessing the wrong alternative fails an assertion.
template <class T>
class [[nodiscard]] Result {
 public:
  Result(T value) : content_(std::move(value)) {}      // NOLINT(google-explicit-constructor)
  Result(Error error) : content_(std::move(error)) {}  // NOLINT(google-explicit-constructor)

  bool ok() const { return std::holds_alternative<T>(content_); }
  explicit operator bool() const { return ok(); }

  T& value() & {
    RR_ASSERT(ok());
    return std::get<T>(content_);
  }
  const T& value() const& {
    RR_ASSERT(ok());
    return std::get<T>(content_);
  }
  T&& value() && {
    RR_ASSERT(ok());
    return std::get<T>(std::move(content_));
  }
  const Error& error() const {
    RR_ASSERT(!ok());
    return std::get<Error>(content_);
  }

 private:
  std::variant<T, Error> content_;
};

}  // namespace redlock
