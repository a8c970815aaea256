// Formats values for messages and reports.
#pragma once

#include <string>

#include "core/requests.h"

namespace redlock::render {

const char* name_of(core::RequestKind kind);
const char* name_of(core::ReplyCode reply_code);

/// Removes a trailing period, so that a server's error text can be embedded in a message.
std::string strip_trailing_period(std::string text);

}  // namespace redlock::render
