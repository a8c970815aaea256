// Formats values for messages and reports.
#pragma once

#include <cstddef>
#include <string>

#include "core/requests.h"

namespace redlock::render {

const char* name_of(core::RequestKind kind);
const char* name_of(core::ReplyCode reply_code);

/// Removes a trailing period, so that a server's error text can be embedded in a message.
std::string strip_trailing_period(std::string text);

/// A warning if the number of servers is even; otherwise empty.
std::string server_count_warning(std::size_t servers);

}  // namespace redlock::render
