// Error handling for invalid input and system failures. Use enums for expected outcomes and
// RR_ASSERT for bugs.
#pragma once

#include <expected>
#include <string>

#include "base/assert.h"

namespace redlock {

/// A user-facing error. The message states the subject, the cause and the remedy.
struct Error {
  std::string message;
  /// A retry may succeed.
  bool transient = false;

  /// Lets a function that returns a Result return an Error without std::unexpected.
  template <class T>
  operator std::expected<T, Error>() const {  // NOLINT(google-explicit-constructor)
    return std::unexpected(*this);
  }
};

/// Holds a T or an Error. Accessing the wrong one ends the program with status 70: value() throws
/// an exception that main() reports, and the other accessors fail an assertion of the library.
template <class T>
using Result = std::expected<T, Error>;

}  // namespace redlock
