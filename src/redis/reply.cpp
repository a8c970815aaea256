#include "redis/reply.h"

#include "base/assert.h"
#include "base/printable.h"
#include "base/text.h"
#include "redis/error_reply.h"
#include "redis/lock_text.h"

namespace redlock::redis {
namespace {

using core::Answer;
using core::Outcome;
using core::RequestKind;

// --- replies of our scripts ----------------------------------------------------------------------

Judgement unexpected() {
  return {with_reason(Answer::misconfigured,
                      "it answers in a way that no Redis server does; check host and port"),
          FollowUp::none};
}

/// PTTL of a key that exists: -1 without a ttl.
Duration remaining_from(const Reply& pttl) {
  if (pttl.integer == -1) return Duration::infinite();
  return Duration::milliseconds(pttl.integer < 0 ? 0 : pttl.integer);
}

constexpr auto kInteger = Reply::Kind::integer;
constexpr auto kText = Reply::Kind::text;
constexpr std::size_t kHolderLimit = 512;

bool has_form(const Reply& reply, const std::vector<Reply::Kind>& form) {
  if (reply.kind != Reply::Kind::array || reply.elements.size() != form.size()) return false;
  std::size_t i = 0;
  for (const Reply::Kind kind : form) {
    if (reply.elements[i++].kind != kind) return false;
  }
  return true;
}

/// Held, or foreign: by whom and for how long.
Outcome held_by(Answer answer, const Reply& pttl, const Reply& holder) {
  Outcome outcome;
  outcome.answer = answer;
  outcome.remaining = remaining_from(pttl);
  outcome.holder = holder.text.substr(0, kHolderLimit);
  // The token of each attempt of a run begins with its RUNID and a dot; other programs use one
  // value for all servers.
  const std::optional<Holder> holder_of_ours = parse_holder(outcome.holder);
  outcome.runs = holder_of_ours && !holder_of_ours->over;
  outcome.finished = holder_of_ours && holder_of_ours->over;
  outcome.calls_next = holder_of_ours.has_value() || is_kept_for_next(outcome.holder);
  outcome.holder_id =
      outcome.calls_next ? outcome.holder.substr(0, outcome.holder.find('.')) : outcome.holder;
  return outcome;
}

/// What the reply of the acquire script says about the server itself.
void note_server(const std::string& said, Outcome& outcome) {
  outcome.uptime_hidden = said == "-";
  if (!outcome.uptime_hidden) outcome.server = said;
}

Judgement absent(Answer answer) {
  Outcome outcome;
  outcome.answer = answer;
  return {std::move(outcome), FollowUp::confirm_absence};
}

/// Held by another run. With several slots the reply lists each, and the outcome is about the one
/// that will be free first.
std::optional<Outcome> judge_held(const Reply& reply) {
  std::vector<Reply::Kind> form{kInteger, kInteger, kText, kText};
  const std::size_t slots = form.size();
  while (form.size() < reply.elements.size()) form.insert(form.end(), {kInteger, kText});
  if (!has_form(reply, form)) return std::nullopt;
  Outcome outcome = held_by(Answer::held, reply.elements[1], reply.elements[2]);
  note_server(reply.elements[3].text, outcome);
  for (std::size_t i = slots; i < form.size(); i += 2) {
    const Outcome slot = held_by(Answer::held, reply.elements[i], reply.elements[i + 1]);
    if (reply.elements[i].integer == -2) {
      outcome.slots.emplace_back();
      continue;
    }
    outcome.slots.push_back(slot.holder_id.empty() ? "?" : slot.holder_id);
    if (slot.remaining >= outcome.remaining) continue;
    outcome.remaining = slot.remaining;
    outcome.holder = slot.holder;
    outcome.calls_next = slot.calls_next;
  }
  return outcome;
}

Judgement judge_acquire(std::int64_t code, const Reply& reply) {
  if (code == 1 && has_form(reply, {kInteger, kText, kText})) {
    const std::optional<std::uint64_t> fence = whole_number<std::uint64_t>(reply.elements[1].text);
    if (!fence) return unexpected();
    Outcome outcome;
    outcome.answer = Answer::granted;
    outcome.fence = FencingToken(*fence);
    note_server(reply.elements[2].text, outcome);
    return {std::move(outcome), FollowUp::none};
  }
  if (code == 0) {
    std::optional<Outcome> held = judge_held(reply);
    if (!held) return unexpected();
    return {std::move(*held), FollowUp::none};
  }
  if (code == -3 && has_form(reply, {kInteger})) {
    return {with_reason(Answer::failed, "a newer attempt of this run has the key"), FollowUp::none};
  }
  if (code == -4 && has_form(reply, {kInteger})) {
    return {with_reason(Answer::misconfigured,
                        "the key of the fencing counter (the lock's key in braces and :fence) "
                        "holds something else; delete or rename it"),
            FollowUp::none};
  }
  if (code == -5 && has_form(reply, {kInteger, kInteger})) {
    const std::int64_t uptime = reply.elements[1].integer;
    // It can be negative, because the server computes it from its wall clock.
    const std::string what = uptime < 0
                                 ? "its clock was set back by " +
                                       printable(Duration() - Duration::seconds(uptime)) +
                                       " or more since it started, so it counts as too young"
                                 : "it started " + std::to_string(uptime) + "s ago, too recently";
    return {with_reason(Answer::young, what + " to vote (--min-uptime); -w waits for that"),
            FollowUp::none};
  }
  return unexpected();
}

Judgement judge_renew(std::int64_t code, const Reply& reply) {
  if (code == 1 && has_form(reply, {kInteger, kInteger})) {
    Outcome outcome;
    outcome.answer = Answer::granted;
    outcome.raised = reply.elements[1].integer == 1;
    return {std::move(outcome), FollowUp::none};
  }
  if (code == 0 && has_form(reply, {kInteger, kInteger, kText})) {
    return {held_by(Answer::foreign, reply.elements[1], reply.elements[2]),
            FollowUp::confirm_absence};
  }
  if (code == -1 && has_form(reply, {kInteger})) return absent(Answer::foreign);
  if (code == -2 && has_form(reply, {kInteger})) return absent(Answer::gone);
  return unexpected();
}

Judgement judge_release(std::int64_t code, const Reply& reply) {
  if (code == 0 && has_form(reply, {kInteger, kInteger, kText})) {
    return {held_by(Answer::foreign, reply.elements[1], reply.elements[2]),
            FollowUp::confirm_absence};
  }
  if (!has_form(reply, {kInteger})) return unexpected();
  if (code == 1) {
    Outcome outcome;
    outcome.answer = Answer::granted;
    return {std::move(outcome), FollowUp::none};
  }
  if (code == 0) return absent(Answer::foreign);
  if (code == -2) return absent(Answer::gone);
  return unexpected();
}

Judgement judge_queue(const Reply& reply) {
  if (!has_form(reply, {kInteger, kText, kText, kInteger, kText})) return unexpected();
  const std::optional<std::uint64_t> place = whole_number<std::uint64_t>(reply.elements[2].text);
  const std::int64_t ahead = reply.elements[3].integer;
  if (!place || ahead < 0) return unexpected();
  Outcome outcome = held_by(Answer::held, reply.elements[0], reply.elements[1]);
  if (reply.elements[0].integer == -2) outcome.answer = Answer::gone;
  outcome.standing = {
      .place = *place, .ahead = static_cast<std::uint64_t>(ahead), .listening = *place > 0};
  outcome.reason = server_words(reply.elements[4].text);
  return {std::move(outcome), FollowUp::none};
}

/// What ROLE calls the server; empty when it did not say.
std::string_view role_name(const Reply& role) {
  if (role.kind != Reply::Kind::array || role.elements.empty()) return {};
  return role.elements.front().text;
}

}  // namespace

Judgement judge(RequestKind kind, const Reply& reply) {
  if (reply.kind == Reply::Kind::error) return judge_error(reply.text);
  if (reply.kind != Reply::Kind::array || reply.elements.empty() ||
      reply.elements.front().kind != kInteger) {
    return unexpected();
  }
  const std::int64_t code = reply.elements.front().integer;
  switch (kind) {
    case RequestKind::acquire:
    case RequestKind::heal:
      return judge_acquire(code, reply);
    case RequestKind::renew:
      return judge_renew(code, reply);
    case RequestKind::release:
      return judge_release(code, reply);
    case RequestKind::queue:
      return judge_queue(reply);
  }
  RR_ASSERT(false);
}

Judgement judge_join(const Reply& reply, FencingToken fence) {
  Judgement verdict = judge(RequestKind::renew, reply);
  if (verdict.outcome.answer == Answer::granted) verdict.outcome.fence = fence;
  if (verdict.outcome.answer == Answer::gone || verdict.outcome.answer == Answer::foreign) {
    verdict.outcome = with_reason(Answer::misconfigured, "the lease to be joined has ended");
  }
  return verdict;
}

void note_subscription(const Reply& reply, Outcome& queued) {
  const bool subscribed = reply.kind == Reply::Kind::array && !reply.elements.empty() &&
                          reply.elements.front().text == "subscribe";
  if (subscribed) return;
  queued.standing.listening = false;
  queued.reason = reply.kind == Reply::Kind::error ? server_words(reply.text)
                                                   : "it does not understand SUBSCRIBE";
}

std::optional<Outcome> judge_auth(const Reply& reply) {
  if (reply.kind == Reply::Kind::status) return std::nullopt;
  if (reply.kind != Reply::Kind::error) return unexpected().outcome;
  // "unknown command" means AUTH here, and an error without a code means the credentials.
  Outcome outcome = judge_error(reply.text).outcome;
  const bool names_a_state = outcome.answer == Answer::failed && !reply.text.starts_with("ERR ");
  const bool full = reply.text.starts_with("ERR max number of clients");
  if (names_a_state || full) return outcome;
  return with_reason(Answer::refused, server_words(reply.text));
}

std::optional<Outcome> judge_select(const Reply& reply) {
  if (reply.kind == Reply::Kind::status) return std::nullopt;
  if (reply.kind != Reply::Kind::error) return unexpected().outcome;
  const bool has_code = !reply.text.starts_with("ERR ");
  const bool full = reply.text.starts_with("ERR max number of clients");
  if (has_code || full) return judge_error(reply.text).outcome;
  if (reply.text.find("cluster mode") != std::string::npos) {
    return with_reason(Answer::misconfigured,
                       server_words(reply.text) +
                           " (databases in a cluster require Valkey 9; remove the number from the "
                           "URL and use --prefix)");
  }
  const bool has_none = reply.text.starts_with("ERR unknown command");
  return with_reason(
      Answer::misconfigured,
      server_words(reply.text) + (has_none ? " (it has no databases; is it a Sentinel?)"
                                           : " (the database number of the URL)"));
}

namespace {

/// The outcome of an error that is about us or the server; nullopt if it is about the command.
std::optional<Outcome> general_failure(const Reply& reply) {
  if (reply.kind != Reply::Kind::error || reply.text.starts_with("ERR ")) return std::nullopt;
  Outcome outcome = judge_error(reply.text).outcome;
  const bool about_command = outcome.answer == Answer::refused && !reply.text.starts_with("NOAUTH");
  return about_command ? std::nullopt : std::optional(std::move(outcome));
}

}  // namespace

std::optional<Outcome> judge_cluster(const Reply& reply) {
  if (reply.text.find("cluster support disabled") == std::string::npos)
    return general_failure(reply);
  return with_reason(Answer::misconfigured,
                     "it is no node of a Redis Cluster: write redis://HOST:PORT");
}

std::optional<Outcome> judge_right_to_wait(const Reply& reply) {
  if (reply.kind != Reply::Kind::error) return std::nullopt;
  // A replica rejects WAIT. Its reply to the script leads to the master.
  if (reply.text.starts_with("ERR WAIT cannot be used with")) return std::nullopt;
  if (is_server_state(reply.text)) return judge_error(reply.text).outcome;
  return with_reason(Answer::refused, server_words(reply.text) + " (--wait-replicas needs WAIT)");
}

std::optional<Outcome> judge_role(const Reply& reply) {
  if (auto failure = general_failure(reply)) return failure;
  const std::string_view name = role_name(reply);
  if (name != "slave" && name != "replica") return std::nullopt;
  return with_reason(Answer::failed, "it is still a replica");
}

Judgement judge_wait(const Judgement& granted, std::int64_t wanted, const Reply& reply) {
  // Any other reply is `failed` and never `refused`, because the key is set.
  if (reply.kind != kInteger) {
    return {with_reason(Answer::failed, server_words(reply.text) + " (for WAIT)"), FollowUp::none};
  }
  if (reply.integer >= wanted) return granted;
  return {with_reason(Answer::failed, "only " + std::to_string(reply.integer) + " of " +
                                          std::to_string(wanted) +
                                          " replicas have taken the lock over (--wait-replicas)"),
          FollowUp::none};
}

Judgement confirm_absence(const Judgement& claim, const Reply& role) {
  const std::string_view name = role_name(role);
  if (name == "slave" || name == "replica") {
    return {with_reason(Answer::failed, "it is a replica (" + std::string(kReplicaRemedy) + ")"),
            FollowUp::reconnect};
  }
  if (name == "sentinel") {
    return {with_reason(Answer::failed, "it is a Sentinel by now"), FollowUp::reconnect};
  }
  return {claim.outcome, FollowUp::none};
}

Judgement explain_no_eval(const Judgement& claim, const Reply& role) {
  if (role_name(role) != "sentinel") return {claim.outcome, FollowUp::none};
  return {
      with_reason(Answer::misplaced,
                  "it is a Sentinel, which holds no data: write redis+sentinel://HOST:PORT/MASTER"),
      FollowUp::none};
}

Outcome judge_instead(const Reply& reply) {
  return reply.kind == Reply::Kind::error ? judge_error(reply.text).outcome : unexpected().outcome;
}

Outcome unknown(std::string_view reason) {
  return with_reason(Answer::unknown, printable(reason));
}

Outcome transient(std::string_view reason) {
  Outcome outcome = unknown(reason);
  outcome.transient = true;
  return outcome;
}

Outcome refused(std::string_view reason) {
  return with_reason(Answer::refused, printable(reason));
}

Outcome not_redis(std::string_view detail) {
  // What OpenSSL sends to a client that does not speak TLS begins with the record type 21.
  if (detail.find("\\x15") != std::string_view::npos) {
    return with_reason(Answer::misconfigured, "it speaks TLS: write rediss://");
  }
  return with_reason(Answer::misconfigured, "it does not speak the Redis protocol (" +
                                                printable(detail, 100) + "); check host and port");
}

}  // namespace redlock::redis
