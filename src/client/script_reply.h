// Decides what the reply to a script of a lease means: selects the parser for the request, and adds
// the names of the affected keys to an error. No I/O.
#pragma once

#include "redis/reply.h"
#include "redis/url.h"
#include "store/lease_replies.h"
#include "store/lease_scripts.h"

namespace redlock::client {

/// Parses the reply of the server at `url` to store::script_command(lease, request). An error or a
/// malformed reply becomes an outcome too.
store::ParsedReply parse_script_reply(const redis::Url& url, const store::LeaseParameters& lease,
                                      const store::Request& request, const redis::Reply& reply);

}  // namespace redlock::client
