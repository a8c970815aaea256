// Classifies the error replies of a server.
#pragma once

#include <string>
#include <string_view>

#include "core/requests.h"
#include "redis/reply.h"

namespace redlock::redis {

/// Appended to errors from a replica.
inline constexpr std::string_view kReplicaRemedy =
    "unless a failover is in progress, use the address of its master";

core::Outcome with_reason(core::ReplyCode reply_code, std::string reason);

ParsedReply classify_error(std::string_view error);

/// Whether `error` means that the command is denied or not supported, rather than that this request
/// has failed.
bool is_command_unavailable(std::string_view error);

/// The probable reason why AUTH rejected `password` (empty if there was none), as static text;
/// empty if there is no apparent reason.
std::string_view rejected_password_hint(std::string_view password);

/// Whether the error is known to describe the state of the server, such as LOADING or OOM.
bool is_server_state(std::string_view error);
/// Whether the error is caused only by a missing ACL permission.
bool is_denied_by_acl(std::string_view error);
/// Whether the ACL denies access to one of the request's keys: nothing was executed.
bool is_key_denied(std::string_view error);
/// Whether the connection is not, or no longer, authenticated.
bool requires_authentication(std::string_view error);
/// Whether the keys of the request are in different hash slots: nothing was executed.
bool is_cross_slot(std::string_view error);

/// The printable error text, without script locations and without the arguments that an "unknown
/// command" error quotes, which may include a token or a password.
std::string server_error_text(std::string_view error);

}  // namespace redlock::redis
