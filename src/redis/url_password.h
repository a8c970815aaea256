// Locates the passwords of URLs in arbitrary text, so that they can be hidden.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace redlock::redis {

/// Views into `text`, in order and without overlap: the password in `://USER:PASSWORD@`, with any
/// scheme, and the value of `password=` in a query or a connection string. A view may be empty.
std::vector<std::string_view> find_url_passwords(std::string_view text);

/// Replaces each of these passwords with `***`.
std::string redact_url_passwords(std::string_view text);

}  // namespace redlock::redis
