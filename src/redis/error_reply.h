// The one table that says what each error of a server means for the lock.
#pragma once

#include <string>
#include <string_view>

#include "core/node_io.h"
#include "redis/reply.h"

namespace redlock::redis {

/// Put behind the words of a server that is a replica.
inline constexpr std::string_view kReplicaRemedy =
    "unless a failover is under way, give the address of its master";

core::Outcome with_reason(core::Answer answer, std::string reason);

Judgement judge_error(std::string_view error);

/// Whether the error is known to describe the state of the server, such as LOADING or OOM.
bool is_server_state(std::string_view error);
/// Whether the server refused only because this user lacks a right (ACL).
bool is_denied_by_acl(std::string_view error);
/// Whether that right is one to a key that the request names: nothing was executed.
bool is_denied_a_key(std::string_view error);
/// Whether the connection is not, or no longer, authenticated.
bool requires_login(std::string_view error);
/// Whether the keys of the request are in different hash slots: nothing was executed.
bool is_cross_slot(std::string_view error);

/// The server's words without what a script puts around them and without the arguments that an
/// "unknown command" quotes (token or password may be among them).
std::string server_words(std::string_view error);

}  // namespace redlock::redis
