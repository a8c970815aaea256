#include "redis/reply.h"

#include <fmt/core.h>

#include "base/assert.h"
#include "base/printable.h"
#include "base/text.h"
#include "redis/error_reply.h"
#include "redis/history.h"
#include "redis/lock_text.h"
#include "redis/occurrence_record.h"
#include "redis/pause.h"
#include "redis/scripts.h"

namespace redlock::redis {
namespace {

using core::Outcome;
using core::ReplyCode;
using core::RequestKind;
using scripts::Code;

ParsedReply unexpected() {
  return {with_reason(ReplyCode::misconfigured,
                      "unexpected reply for a Redis server; check host and port"),
          FollowUp::none};
}

Duration remaining_from(const Reply& pttl) {
  if (pttl.integer == scripts::kPttlNoExpiry) return Duration::infinite();
  return Duration::milliseconds(pttl.integer < 0 ? 0 : pttl.integer);
}

constexpr auto kInteger = Reply::Kind::integer;
constexpr auto kText = Reply::Kind::text;
constexpr std::size_t kMaxHolderLength = 512;

bool has_types(const Reply& reply, const std::vector<Reply::Kind>& types) {
  if (reply.kind != Reply::Kind::array || reply.elements.size() != types.size()) return false;
  std::size_t i = 0;
  for (const Reply::Kind kind : types) {
    if (reply.elements[i++].kind != kind) return false;
  }
  return true;
}

/// `reply_code` is held or foreign.
Outcome held_by(ReplyCode reply_code, const Reply& pttl, const Reply& holder) {
  Outcome outcome;
  outcome.reply_code = reply_code;
  outcome.remaining = remaining_from(pttl);
  outcome.holder = holder.text.substr(0, kMaxHolderLength);
  if (parse_pause(outcome.holder)) {
    outcome.paused = true;
    outcome.notifies_next = true;
    // Servers that have different pauses still agree that the job is paused.
    outcome.holder_id = "pause";
    return outcome;
  }
  // The tokens of all attempts of a run start with "RUNID.". Other clients use one value on all
  // servers.
  const std::optional<Holder> parsed = parse_holder(outcome.holder);
  outcome.runs = parsed && !parsed->finished;
  outcome.finished = parsed && parsed->finished;
  outcome.notifies_next = parsed.has_value() || is_reservation(outcome.holder);
  outcome.holder_id =
      outcome.notifies_next ? outcome.holder.substr(0, outcome.holder.find('.')) : outcome.holder;
  return outcome;
}

/// `server` is the server's run_id, empty if unknown, or "-" if INFO is denied.
void set_server_id(const std::string& server, Outcome& outcome) {
  outcome.uptime_hidden = server == "-";
  if (!outcome.uptime_hidden) outcome.server = server;
}

ParsedReply absent(ReplyCode reply_code) {
  Outcome outcome;
  outcome.reply_code = reply_code;
  return {std::move(outcome), FollowUp::confirm_absence};
}

/// With several slots the reply lists all of them, and the outcome describes the first to expire.
std::optional<Outcome> parse_held(const Reply& reply) {
  std::vector<Reply::Kind> types{kInteger, kInteger, kText, kText};
  const std::size_t slots = types.size();
  while (types.size() < reply.elements.size()) types.insert(types.end(), {kInteger, kText});
  if (!has_types(reply, types)) return std::nullopt;
  Outcome outcome = held_by(ReplyCode::held, reply.elements[1], reply.elements[2]);
  set_server_id(reply.elements[3].text, outcome);
  if (types.size() > slots) outcome.slot_remaining = outcome.remaining;
  for (std::size_t i = slots; i < types.size(); i += 2) {
    const Outcome slot = held_by(ReplyCode::held, reply.elements[i], reply.elements[i + 1]);
    outcome.paused = outcome.paused && slot.paused;
    if (reply.elements[i].integer == scripts::kPttlNoKey) {
      outcome.slots.emplace_back();
      continue;
    }
    outcome.slots.push_back(slot.holder_id.empty() ? "?" : slot.holder_id);
    if (slot.remaining >= outcome.remaining) continue;
    outcome.remaining = slot.remaining;
    outcome.holder = slot.holder;
    outcome.notifies_next = slot.notifies_next;
  }
  return outcome;
}

ParsedReply parse_acquire(Code code, const Reply& reply) {
  const bool has_previous_run = has_types(reply, {kInteger, kText, kText, kText});
  if (code == Code::ok && (has_previous_run || has_types(reply, {kInteger, kText, kText}))) {
    const std::optional<std::uint64_t> fence = parse_integer<std::uint64_t>(reply.elements[1].text);
    if (!fence) return unexpected();
    Outcome outcome;
    outcome.reply_code = ReplyCode::granted;
    outcome.fence = FencingToken(*fence);
    set_server_id(reply.elements[2].text, outcome);
    if (has_previous_run) outcome.previous_run = parse_previous_run(reply.elements[3].text);
    return {std::move(outcome), FollowUp::none};
  }
  if (code == Code::held) {
    std::optional<Outcome> held = parse_held(reply);
    if (!held) return unexpected();
    return {std::move(*held), FollowUp::none};
  }
  if (code == Code::stale_attempt && has_types(reply, {kInteger})) {
    return {with_reason(ReplyCode::failed, "a newer attempt of this run holds the key"),
            FollowUp::none};
  }
  if (code == Code::invalid_counter && has_types(reply, {kInteger})) {
    return {with_reason(ReplyCode::misconfigured,
                        "the fencing counter key ({KEY}:fence) does not contain a valid counter; "
                        "delete or rename it"),
            FollowUp::none};
  }
  if (code == Code::below_min_uptime && has_types(reply, {kInteger, kInteger})) {
    const std::int64_t uptime = reply.elements[1].integer;
    // The uptime can be negative, because the server computes it from its wall clock.
    const std::string cause =
        uptime < 0 ? fmt::format("the server's clock was set back by at least {} since it started",
                                 printable(Duration() - Duration::seconds(uptime)))
                   : fmt::format("the server started {}s ago", uptime);
    return {with_reason(ReplyCode::below_min_uptime,
                        cause + ", so --min-uptime excludes it from the quorum; use -w to wait"),
            FollowUp::none};
  }
  return unexpected();
}

ParsedReply parse_renew(Code code, const Reply& reply) {
  const bool has_start = has_types(reply, {kInteger, kInteger, kText});
  if (code == Code::ok && (has_start || has_types(reply, {kInteger, kInteger}))) {
    Outcome outcome;
    if (has_start) outcome.evicted = reply.elements[2].text;
    outcome.reply_code = ReplyCode::granted;
    outcome.raised = reply.elements[1].integer == 1;
    return {std::move(outcome), FollowUp::none};
  }
  if (code == Code::held && has_types(reply, {kInteger, kInteger, kText})) {
    return {held_by(ReplyCode::foreign, reply.elements[1], reply.elements[2]),
            FollowUp::confirm_absence};
  }
  if (code == Code::wrong_type && has_types(reply, {kInteger})) return absent(ReplyCode::foreign);
  if (code == Code::not_found && has_types(reply, {kInteger})) return absent(ReplyCode::gone);
  return unexpected();
}

ParsedReply parse_release(Code code, const Reply& reply) {
  if (code == Code::held && has_types(reply, {kInteger, kInteger, kText})) {
    return {held_by(ReplyCode::foreign, reply.elements[1], reply.elements[2]),
            FollowUp::confirm_absence};
  }
  if (!has_types(reply, {kInteger})) return unexpected();
  if (code == Code::ok) {
    Outcome outcome;
    outcome.reply_code = ReplyCode::granted;
    return {std::move(outcome), FollowUp::none};
  }
  if (code == Code::held) return absent(ReplyCode::foreign);
  if (code == Code::not_found) return absent(ReplyCode::gone);
  return unexpected();
}

ParsedReply parse_queue(const Reply& reply) {
  if (!has_types(reply, {kInteger, kText, kText, kInteger, kText})) return unexpected();
  const std::optional<std::uint64_t> ticket = parse_integer<std::uint64_t>(reply.elements[2].text);
  const std::int64_t ahead = reply.elements[3].integer;
  if (!ticket || ahead < 0) return unexpected();
  Outcome outcome = held_by(ReplyCode::held, reply.elements[0], reply.elements[1]);
  if (reply.elements[0].integer == scripts::kPttlNoKey) outcome.reply_code = ReplyCode::gone;
  outcome.queue_entry = {
      .ticket = *ticket, .ahead = static_cast<std::uint64_t>(ahead), .subscribed = *ticket > 0};
  outcome.reason = server_error_text(reply.elements[4].text);
  return {std::move(outcome), FollowUp::none};
}

/// Empty if the reply does not contain a role.
std::string_view role_name(const Reply& role) {
  if (role.kind != Reply::Kind::array || role.elements.empty()) return {};
  return role.elements.front().text;
}

}  // namespace

ParsedReply parse_reply(RequestKind kind, const Reply& reply) {
  if (reply.kind == Reply::Kind::error) return classify_error(reply.text);
  if (reply.kind != Reply::Kind::array || reply.elements.empty() ||
      reply.elements.front().kind != kInteger) {
    return unexpected();
  }
  const Code code{reply.elements.front().integer};
  const bool invalid = code == Code::invalid_record || code == Code::invalid_archive;
  if (invalid && has_types(reply, {kInteger})) {
    return {with_reason(ReplyCode::invalid_record, "invalid occurrence record")};
  }
  switch (kind) {
    case RequestKind::acquire:
    case RequestKind::heal:
      return parse_acquire(code, reply);
    case RequestKind::renew:
      return parse_renew(code, reply);
    case RequestKind::release:
      return parse_release(code, reply);
    case RequestKind::queue:
      return parse_queue(reply);
  }
  RR_UNREACHABLE();
}

ParsedReply parse_once_reply(Reply reply) {
  // Errors and the replies for an invalid key have no starts.
  if (reply.elements.size() < 2) return parse_reply(RequestKind::acquire, reply);
  constexpr std::ptrdiff_t kAppended = 4;
  if (std::ssize(reply.elements) <= kAppended) return unexpected();
  const Reply appended{.kind = Reply::Kind::array,
                       .elements = {reply.elements.end() - kAppended, reply.elements.end()}};
  reply.elements.resize(reply.elements.size() - kAppended);
  std::optional<core::Starts> starts = parse_starts(appended.elements[0].text);
  if (!starts || !has_types(appended, {kText, kText, kText, kText})) return unexpected();
  const bool finished =
      has_types(reply, {kInteger}) && Code{reply.elements[0].integer} == Code::finished;
  ParsedReply parsed = finished ? ParsedReply{with_reason(ReplyCode::finished, "")}
                                : parse_reply(RequestKind::acquire, reply);
  parsed.outcome.starts = std::move(starts);
  parsed.outcome.previous_run = parse_previous_run(appended.elements[1].text);
  if (const auto seconds = parse_integer<std::uint32_t>(appended.elements[2].text))
    parsed.outcome.server_time = *seconds;
  parsed.outcome.evicted = appended.elements[3].text;
  return parsed;
}

ParsedReply parse_join_reply(const Reply& reply, FencingToken fence) {
  ParsedReply result = parse_reply(RequestKind::renew, reply);
  if (result.outcome.reply_code == ReplyCode::granted) result.outcome.fence = fence;
  if (result.outcome.reply_code == ReplyCode::gone ||
      result.outcome.reply_code == ReplyCode::foreign) {
    result.outcome = with_reason(ReplyCode::misconfigured, "the lease of the outer run has ended");
  }
  return result;
}

void apply_subscribe_reply(const Reply& reply, Outcome& queued) {
  const bool subscribed = reply.kind == Reply::Kind::array && !reply.elements.empty() &&
                          reply.elements.front().text == "subscribe";
  if (subscribed) return;
  queued.queue_entry.subscribed = false;
  queued.reason = reply.kind == Reply::Kind::error ? server_error_text(reply.text)
                                                   : "the server does not support SUBSCRIBE";
}

std::optional<Outcome> check_auth_reply(const Reply& reply) {
  if (reply.kind == Reply::Kind::status) return std::nullopt;
  if (reply.kind != Reply::Kind::error) return unexpected().outcome;
  // Here "unknown command" refers to AUTH, and a generic ERR refers to the credentials.
  Outcome outcome = classify_error(reply.text).outcome;
  const bool state_error =
      outcome.reply_code == ReplyCode::failed && !reply.text.starts_with("ERR ");
  const bool full = reply.text.starts_with("ERR max number of clients");
  if (state_error || full) return outcome;
  return with_reason(ReplyCode::refused, server_error_text(reply.text));
}

std::optional<Outcome> check_select_reply(const Reply& reply) {
  if (reply.kind == Reply::Kind::status) return std::nullopt;
  if (reply.kind != Reply::Kind::error) return unexpected().outcome;
  const bool has_code = !reply.text.starts_with("ERR ");
  const bool full = reply.text.starts_with("ERR max number of clients");
  if (has_code || full) return classify_error(reply.text).outcome;
  if (reply.text.find("cluster mode") != std::string::npos) {
    return with_reason(ReplyCode::misconfigured,
                       server_error_text(reply.text) +
                           " (databases in a cluster require Valkey 9; remove the number from the "
                           "URL and use --prefix)");
  }
  const bool unsupported = reply.text.starts_with("ERR unknown command");
  return with_reason(ReplyCode::misconfigured,
                     server_error_text(reply.text) +
                         (unsupported ? " (the server has no databases; it may be a Sentinel)"
                                      : " (check the database number in the URL)"));
}

namespace {

/// The outcome for NOAUTH or a server-wide error; nullopt for an error specific to the command.
std::optional<Outcome> general_failure(const Reply& reply) {
  if (reply.kind != Reply::Kind::error || reply.text.starts_with("ERR ")) return std::nullopt;
  Outcome outcome = classify_error(reply.text).outcome;
  const bool command_specific =
      outcome.reply_code == ReplyCode::refused && !reply.text.starts_with("NOAUTH");
  return command_specific ? std::nullopt : std::optional(std::move(outcome));
}

}  // namespace

std::optional<Outcome> check_cluster_reply(const Reply& reply) {
  if (reply.text.find("cluster support disabled") == std::string::npos)
    return general_failure(reply);
  return with_reason(ReplyCode::misconfigured,
                     "cluster mode is disabled on this server; use redis://HOST:PORT");
}

std::optional<Outcome> check_wait_permission(const Reply& reply) {
  if (reply.kind != Reply::Kind::error) return std::nullopt;
  // A replica rejects WAIT. Its reply to the script redirects to the master.
  if (reply.text.starts_with("ERR WAIT cannot be used with")) return std::nullopt;
  if (is_server_state(reply.text)) return classify_error(reply.text).outcome;
  return with_reason(ReplyCode::refused,
                     server_error_text(reply.text) + " (--wait-replicas needs WAIT)");
}

std::optional<Outcome> check_role_reply(const Reply& reply) {
  if (auto failure = general_failure(reply)) return failure;
  const std::string_view name = role_name(reply);
  if (name != "slave" && name != "replica") return std::nullopt;
  return with_reason(ReplyCode::failed, "the server is still a replica");
}

ParsedReply check_wait_reply(const ParsedReply& granted, std::int64_t required,
                             const Reply& reply) {
  // Any other reply is `failed` and never `refused`, because the key is set.
  if (reply.kind != kInteger) {
    return {with_reason(ReplyCode::failed, server_error_text(reply.text) + " (for WAIT)"),
            FollowUp::none};
  }
  if (reply.integer >= required) return granted;
  return {with_reason(ReplyCode::failed,
                      fmt::format("only {} of {} replicas acknowledged the write (--wait-replicas)",
                                  reply.integer, required)),
          FollowUp::none};
}

ParsedReply confirm_absence(const ParsedReply& tentative, const Reply& role) {
  const std::string_view name = role_name(role);
  if (name == "slave" || name == "replica") {
    return {
        with_reason(ReplyCode::failed, fmt::format("the server is a replica ({})", kReplicaRemedy)),
        FollowUp::reconnect};
  }
  if (name == "sentinel") {
    return {with_reason(ReplyCode::failed, "the server is now a Sentinel"), FollowUp::reconnect};
  }
  return {tentative.outcome, FollowUp::none};
}

ParsedReply explain_no_eval(const ParsedReply& tentative, const Reply& role) {
  if (role_name(role) != "sentinel") return {tentative.outcome, FollowUp::none};
  return {
      with_reason(
          ReplyCode::is_sentinel,
          "the server is a Sentinel, which stores no data; use redis+sentinel://HOST:PORT/MASTER"),
      FollowUp::none};
}

Outcome classify_unexpected(const Reply& reply) {
  return reply.kind == Reply::Kind::error ? classify_error(reply.text).outcome
                                          : unexpected().outcome;
}

Outcome unknown(std::string_view reason) {
  return with_reason(ReplyCode::unknown, printable(reason));
}

Outcome transient(std::string_view reason) {
  Outcome outcome = unknown(reason);
  outcome.transient = true;
  return outcome;
}

Outcome refused(std::string_view reason) {
  return with_reason(ReplyCode::refused, printable(reason));
}

Outcome not_redis(std::string_view detail) {
  // OpenSSL replies to a plaintext client with an alert, which starts with record type 21.
  if (detail.find("\\x15") != std::string_view::npos) {
    return with_reason(ReplyCode::misconfigured, "the server requires TLS; use rediss://");
  }
  return with_reason(
      ReplyCode::misconfigured,
      fmt::format("the server does not speak the Redis protocol ({}); check host and port",
                  printable(detail, 100)));
}

}  // namespace redlock::redis
