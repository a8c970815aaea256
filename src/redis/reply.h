// The one table that says what each reply of a server means for the lock. Pure: no connection, no
// hiredis. A reason is one printable line of bounded length; a holder is passed on as it is.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/node_io.h"

namespace redlock::redis {

/// A reply of the Redis protocol as a plain value.
struct Reply {
  enum class Kind { nil, status, error, integer, text, array, other };

  Kind kind = Kind::nil;
  std::int64_t integer = 0;
  /// status, error, text: the bytes.
  std::string text = {};
  std::vector<Reply> elements = {};
};

/// What a reply asks the connection to do besides reporting the outcome.
enum class FollowUp {
  none,
  /// Report, then drop the connection: the next one looks for the server afresh.
  reconnect,
  /// Ask ROLE first: only a master may say that our lock is not there (confirm_absence()).
  confirm_absence,
  /// Ask ROLE first: a server without EVAL may be a Sentinel (explain_no_eval()).
  explain_no_eval,
  /// It has read the script and refuses what is in it: send one with less.
  ask_simpler,
};

struct Judgement {
  core::Outcome outcome;
  FollowUp follow_up = FollowUp::none;
};

/// Judges the reply to the script of `kind` (redis/scripts.h).
Judgement judge(core::RequestKind kind, const Reply& reply);

/// Judges the reply to the renewal by which a run joins another run's lease instead of acquiring:
/// granted, with `fence`, or misconfigured if that lease has ended.
Judgement judge_join(const Reply& reply, FencingToken fence);

/// Notes in `queued`, the outcome of a queue request, if `reply` refuses the SUBSCRIBE behind it:
/// then nobody can call us.
void note_subscription(const Reply& reply, core::Outcome& queued);

/// Judges the reply to AUTH or SELECT: nullopt when it worked, else the outcome of all requests
/// that wait for this connection. It contains nothing that was sent.
std::optional<core::Outcome> judge_auth(const Reply& reply);
std::optional<core::Outcome> judge_select(const Reply& reply);

/// Judges the reply to ROLE where a master is needed: nullopt when it is one, or does not say.
std::optional<core::Outcome> judge_role(const Reply& reply);

/// Judges the reply to ASKING or READWRITE: nullopt unless the server is certain to be in no
/// cluster, or reports a failure of its own.
std::optional<core::Outcome> judge_cluster(const Reply& reply);

/// Judges the reply to a WAIT for 0 replicas: nullopt when we have the right to WAIT.
std::optional<core::Outcome> judge_right_to_wait(const Reply& reply);

/// `granted` stands if `reply`, the reply to WAIT, tells of at least `wanted` replicas.
Judgement judge_wait(const Judgement& granted, std::int64_t wanted, const Reply& reply);

/// `claim` is foreign or gone and stands if `role`, the reply to ROLE, does not contradict it.
/// Where ROLE is forbidden or unknown the claim stands.
Judgement confirm_absence(const Judgement& claim, const Reply& role);
/// `claim` is the refusal of EVAL; becomes `misconfigured` if `role` tells of a Sentinel.
Judgement explain_no_eval(const Judgement& claim, const Reply& role);

/// Judges a reply of the wrong form: an error, or something that no Redis server answers.
core::Outcome judge_instead(const Reply& reply);

/// The outcome of a request that got no reply to judge.
core::Outcome unknown(std::string_view reason);
/// The same for a cause that usually passes: a timeout, a broken connection, a failover.
core::Outcome transient(std::string_view reason);
/// The outcome when credentials are missing or not trusted, and no reply says so.
core::Outcome refused(std::string_view reason);
/// The peer does not speak the Redis protocol; `detail` are the protocol reader's words.
core::Outcome not_redis(std::string_view detail);

}  // namespace redlock::redis
