// Translates a StackExchange.Redis connection string, as shown by Azure, for an error message.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace redlock::cli {

/// The URL for a string such as `host:6380,password=secret,ssl=True`, with USER and PASSWORD in
/// place of the credentials. Returns nullopt if `text` is not a valid connection string with
/// options.
std::optional<std::string> url_for_connection_string(std::string_view text);

}  // namespace redlock::cli
