// Why a request to Redis has failed: classifies error replies, and adds the remedy to their text.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "redis/reply.h"

namespace redlock::redis {

/// Appended to errors from a replica.
inline constexpr std::string_view kReplicaRemedy =
    "unless a failover is in progress, use the address of its master";

/// The error message for a server that replies `sentinel` to ROLE. Advice about a scheme also names
/// its TLS form, because the other one would send the password unencrypted.
inline constexpr const char* kSentinelStoresNoData =
    "the server is a Sentinel, which stores no data; use redis+sentinel://HOST:PORT/MASTER "
    "(rediss+sentinel with TLS)";

/// The advice for a node of a Redis Cluster that the URL names as a single server.
inline constexpr const char* kClusterRemedy =
    "the server is a Redis Cluster node; use redis+cluster://HOST:PORT (rediss+cluster with TLS)";

/// Why a request has failed. After `no_reply` and `failed` it may still have been executed, because
/// an error can come from a proxy rather than from the server.
struct Failure {
  enum class Kind {
    no_reply,       ///< a connection error, a failed name resolution or a timeout
    failed,         ///< a retryable error reply
    refused,        ///< an authentication or permission error
    misconfigured,  ///< the URL does not suit the server: no such database, not Redis
  };
  /// The failures to which some caller reacts in a specific way.
  enum class Cause {
    other,
    unauthenticated,    ///< see requires_authentication()
    denied_by_acl,      ///< see is_denied_by_acl()
    closing,            ///< the server closes the connection after this error
    cross_slot,         ///< see is_cross_slot()
    script_rejected,    ///< see is_script_rejected()
    unknown_command,    ///< the server does not have the command
    unknown_in_script,  ///< see is_unknown_in_script()
    stale_connection,   ///< only a new connection can succeed, possibly to another node
    invalid_key,        ///< see invalid_key()
    missing_slots,      ///< see missing_slots()
  };

  Kind kind = Kind::no_reply;
  /// One printable line for messages. Never contains a secret.
  std::string reason = {};
  /// The cause is usually temporary: a timeout, LOADING, a failover.
  bool transient = false;
  Cause cause = Cause::other;
  /// `refused` or `misconfigured` is only a guess, because an outage can look the same. The request
  /// is retried, and the kind applies if the failure lasts.
  bool is_unproven = false;

  bool is_retryable() const {
    return kind == Kind::no_reply || kind == Kind::failed || is_unproven;
  }
};

/// failed() and misconfigured() return a Failure of that kind. `reason` must be printable.
Failure failed(std::string reason);
Failure misconfigured(std::string reason);
/// Like failed(), for a key that a working server has read, but whose type or content is wrong.
Failure invalid_key(std::string reason);
/// Like failed(), for a listing that cannot reach all hash slots of a cluster.
Failure missing_slots(std::string reason);
/// refused() and no_reply() return a Failure of that kind, with `reason` escaped and truncated.
Failure refused(std::string_view reason);
Failure no_reply(std::string_view reason);
/// Like no_reply(), for a usually temporary cause: a timeout, a connection error, a failover.
Failure transient(std::string_view reason);
/// Returns `failure`, a refusal or misconfiguration, marked as unproven and transient.
Failure unproven(Failure failure);
/// The failure for a protocol error; `detail` is the protocol parser's error text.
Failure not_redis(std::string_view detail);

/// The failure for the text of an error reply. For `password_withheld` see Url::password_withheld.
Failure classify_error(std::string_view error, bool password_withheld = false);
/// The failure for a reply that is an error or does not have the expected structure.
Failure classify_unexpected(const Reply& reply);
/// The failure for a reply that is no error, but does not have the expected structure.
Failure unexpected_reply();

/// Checks the reply to AUTH or SELECT. Returns nullopt on success, otherwise the failure for all
/// requests pending on the connection; it is unproven unless the error is a known one. The failure
/// never quotes the command's arguments.
std::optional<Failure> check_auth_reply(const Reply& reply);
std::optional<Failure> check_select_reply(const Reply& reply);

/// Checks the reply to ROLE. Returns nullopt if the server is a master or its role is unknown.
std::optional<Failure> check_role_reply(const Reply& reply);

/// Checks the reply to ASKING or READWRITE. Returns nullopt unless cluster mode is disabled or the
/// server reports an error that is not specific to the command.
std::optional<Failure> check_cluster_reply(const Reply& reply);

/// Checks the reply to a WAIT for 0 replicas. Returns nullopt if WAIT is permitted.
std::optional<Failure> check_wait_permission(const Reply& reply);

/// Checks the reply to WAIT. Returns nullopt if at least `required` replicas have the write.
std::optional<Failure> check_wait_reply(const Reply& reply, std::int64_t required);

/// The role in a reply to ROLE, as a view into it; empty if it has none.
std::string_view role_name(const Reply& role);

/// Whether `error` means that the command is denied or not supported, rather than that this request
/// has failed.
bool is_command_unavailable(std::string_view error);

/// Returns a static hint at why AUTH has rejected `password`, such as trailing white space, or "".
/// `password` is empty if none was sent. For `withheld` see Url::password_withheld.
std::string_view rejected_password_hint(std::string_view password, bool withheld);

/// Whether the error is caused only by a missing ACL permission.
bool is_denied_by_acl(std::string_view error);
/// Whether `error` is Dragonfly's ACL error, which does not say what was denied.
bool is_unspecified_denial(std::string_view error);
/// Whether `error` says that the ACL denies a key of the request, or is Dragonfly's ACL error,
/// which may mean that. A script may have run up to the denied command: on Dragonfly, or if one ACL
/// selector allows EVAL with the key, but none allows that command with it.
bool is_key_denied(std::string_view error);
/// Whether the ACL error `error` is about a `noun`, which is " key" or " channel".
bool denies_access_to(std::string_view error, std::string_view noun);
/// Whether `error` says that the connection is not, or no longer, authenticated.
bool requires_authentication(std::string_view error);
/// Whether `error` says that the server accepts no command on this connection.
bool rejects_connection(std::string_view error);
/// Whether `reason`, from the Failure of a script, shows that the script has written nothing.
bool precedes_writes(std::string_view reason);
/// Whether `error` says that the request's keys are in different hash slots, so nothing has run.
bool is_cross_slot(std::string_view error);
/// Whether `error` is WRONGTYPE: a key has a type that the command does not accept.
bool is_wrong_type(std::string_view error);
/// Whether a proxy has rejected the text of a script, so that only a simpler one can succeed.
bool is_script_rejected(std::string_view error);
/// Whether the ACL or a proxy has rejected a script or its keys, so that a simpler one may succeed.
bool rejects_script_or_keys(std::string_view error);
/// Whether the server lacks the command of the request, or one that its script has called.
bool is_unknown_command(std::string_view error);
/// Whether a script has called a command that the server lacks. Such an error does not name it.
bool is_unknown_in_script(std::string_view error);

/// The printable error text, without script locations and without the arguments that an "unknown
/// command" error quotes, which may include a token or a password.
std::string server_error_text(std::string_view error);

}  // namespace redlock::redis
