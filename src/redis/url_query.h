// The query parameters of other Redis clients, so that an application's URL can be reused.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "redis/url.h"

namespace redlock::redis {

/// Applies a credential or TLS parameter to `url`, and ignores one that only tunes a client
/// library. `name` is in lower case and `value` is decoded. On failure, returns the end of a
/// sentence about the parameter, which contains neither of them.
std::optional<std::string> apply_query_parameter(std::string_view name, const std::string& value,
                                                 Url& url);

}  // namespace redlock::redis
