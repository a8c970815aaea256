#include "base/assert.h"

/// Replaces the handler for the checks of _GLIBCXX_ASSERTIONS, which would call abort(). A bug then
/// ends the program in the same way whether our code or the standard library detects it.
// NOLINTNEXTLINE(clang-diagnostic-reserved-identifier, bugprone-std-namespace-modification)
void std::__glibcxx_assert_fail(const char* file, int line, const char* /*function*/,
                                const char* condition) noexcept {
  redlock::internal_error(condition, file, line);
}
