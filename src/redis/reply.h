// Converts server replies to lock outcomes, without I/O. An outcome's `reason` is one printable
// line of bounded length; its `holder` is not sanitized.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/requests.h"

namespace redlock::redis {

/// A reply of the Redis protocol as a plain value.
struct Reply {
  enum class Kind { nil, status, error, integer, text, array, other };

  Kind kind = Kind::nil;
  std::int64_t integer = 0;
  /// Set for status, error and text.
  std::string text = {};
  std::vector<Reply> elements = {};
};

/// What the caller must do in addition to reporting the outcome.
enum class FollowUp {
  none,
  /// Report, then close the connection, so that the server is discovered again.
  reconnect,
  /// Send ROLE first: a missing lock counts only on a master. See confirm_absence().
  confirm_absence,
  /// Send ROLE first: a server without EVAL may be a Sentinel. See explain_no_eval().
  explain_no_eval,
  /// A proxy rejected the script's text: retry with a script that uses fewer features.
  simplify_script,
};

struct ParsedReply {
  core::Outcome outcome;
  FollowUp follow_up = FollowUp::none;
};

/// Parses the reply to the script for `kind` (redis/lua).
ParsedReply parse_reply(core::RequestKind kind, const Reply& reply);

/// Parses the reply to an acquire with `reads_starts`.
ParsedReply parse_once_reply(Reply reply);

/// Parses the reply to the renewal with which a run joins another run's lease: granted, with
/// `fence`, or misconfigured if that lease has ended.
ParsedReply parse_join_reply(const Reply& reply, FencingToken fence);

/// Updates `queued`, the outcome of a queue request, if `reply` rejects the following SUBSCRIBE.
void apply_subscribe_reply(const Reply& reply, core::Outcome& queued);

/// Checks the reply to AUTH or SELECT. Returns nullopt on success, otherwise the outcome for all
/// requests pending on the connection. The outcome never quotes the command's arguments.
std::optional<core::Outcome> check_auth_reply(const Reply& reply);
std::optional<core::Outcome> check_select_reply(const Reply& reply);

/// Checks the reply to ROLE. Returns nullopt if the server is a master or its role is unknown.
std::optional<core::Outcome> check_role_reply(const Reply& reply);

/// Checks the reply to ASKING or READWRITE. Returns nullopt unless cluster mode is disabled or the
/// server reports an error that is not specific to the command.
std::optional<core::Outcome> check_cluster_reply(const Reply& reply);

/// Checks the reply to a WAIT for 0 replicas. Returns nullopt if WAIT is permitted.
std::optional<core::Outcome> check_wait_permission(const Reply& reply);

/// Returns `granted` if the reply to WAIT reports at least `required` replicas, otherwise `failed`.
ParsedReply check_wait_reply(const ParsedReply& granted, std::int64_t required, const Reply& reply);

/// Returns `tentative` (foreign or gone) unless the reply to ROLE identifies a replica or a
/// Sentinel. It is also returned if ROLE is denied or unsupported.
ParsedReply confirm_absence(const ParsedReply& tentative, const Reply& role);
/// Returns `tentative`, the rejection of EVAL, unless the reply to ROLE identifies a Sentinel.
ParsedReply explain_no_eval(const ParsedReply& tentative, const Reply& role);

/// The outcome for a reply that is an error or does not have the expected structure.
core::Outcome classify_unexpected(const Reply& reply);

/// The outcome of a request that received no reply.
core::Outcome unknown(std::string_view reason);
/// Like unknown(), for a usually temporary cause: a timeout, a connection error, a failover.
core::Outcome transient(std::string_view reason);
/// The outcome for missing or untrusted credentials, detected without an error reply.
core::Outcome refused(std::string_view reason);
/// The outcome for a protocol error; `detail` is the protocol parser's error text.
core::Outcome not_redis(std::string_view detail);

}  // namespace redlock::redis
