// Creates the token of a run, and reads one that was not read from a server.
#pragma once

#include <string>
#include <string_view>

#include "base/strong.h"
#include "core/lock_value.h"
#include "core/occurrence.h"
#include "core/origin.h"

namespace redlock::store {

/// The texts of `origin` need not be sanitized; they are escaped and truncated.
Token make_token(std::string_view run_id, core::Attempt attempt, const core::Origin& origin);
/// Accepts any text, because any client may have written it. What is malformed is `foreign`.
core::LockValue parse_token(std::string_view token);

/// Returns `origin` escaped and truncated as when it is stored and read again, so that it can be
/// compared with what a server returns. Its `pid` must be positive, and `since` not before kEpoch.
core::Origin as_stored(const core::Origin& origin);

}  // namespace redlock::store
