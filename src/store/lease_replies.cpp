#include "store/lease_replies.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/percent_encoding.h"
#include "base/printable.h"
#include "base/text.h"
#include "store/formats.h"
#include "store/lock_status.h"
#include "store/script_code.h"
#include "store/token.h"

namespace redlock::store {
namespace {

using core::Outcome;
using core::ReplyCode;
using core::RequestKind;
using redis::Failure;
using redis::Reply;

Outcome make_outcome(ReplyCode reply_code, std::string reason = {}) {
  Outcome outcome;
  outcome.reply_code = reply_code;
  outcome.reason = std::move(reason);
  return outcome;
}

ReplyCode reply_code_of(Failure::Kind kind) {
  switch (kind) {
    case Failure::Kind::no_reply:
      return ReplyCode::unknown;
    case Failure::Kind::failed:
      return ReplyCode::failed;
    case Failure::Kind::refused:
      return ReplyCode::refused;
    case Failure::Kind::misconfigured:
      return ReplyCode::misconfigured;
  }
  RR_UNREACHABLE();
}

ParsedReply unexpected() {
  return {to_outcome(redis::unexpected_reply())};
}

ParsedReply parse_error(const Reply& reply) {
  const Failure failure = redis::classify_unexpected(reply);
  ParsedReply parsed{to_outcome(failure)};
  if (failure.cause == Failure::Cause::stale_connection || failure.cause == Failure::Cause::closing)
    parsed.follow_up = FollowUp::reconnect;
  if (failure.cause == Failure::Cause::unknown_command)
    parsed.follow_up = FollowUp::explain_no_eval;
  return parsed;
}

constexpr auto kInteger = Reply::Kind::integer;
constexpr auto kText = Reply::Kind::text;

bool has_types(const Reply& reply, const std::vector<Reply::Kind>& types) {
  return reply.kind == Reply::Kind::array &&
         std::ranges::equal(reply.elements, types, {}, &Reply::kind);
}

/// Describes the holder of a key with this value, except for the time until it expires.
core::KeyHolder holder_of(const Reply& text) {
  using Kind = core::LockValue::Kind;
  core::KeyHolder holder;
  holder.value = parse_token(std::string_view(text.text).substr(0, kMaxTokenBytes));
  const core::LockValue& value = holder.value;

  holder.notifies_next = value.kind != Kind::foreign;
  holder.is_running = value.may_be_running();
  holder.is_retained = value.kind == Kind::retained;
  holder.is_pause = value.kind == Kind::pause;
  holder.is_broken = value.kind == Kind::broken;

  // The ID must be the same on all servers. The attempt in a run's token may differ, and servers
  // with different pauses agree that the job is paused.
  holder.id = value.kind == Kind::foreign ? value.token : value.run;
  if (holder.is_pause) holder.id = "pause";
  return holder;
}

/// Parses a result of record_start() in lua/lib/occurrence.lua.
std::optional<core::StoredOccurrence> parse_evicted(std::string_view line) {
  return parse_occurrence(take_field(line, "\n"));
}

/// Builds the outcome for a key that another client holds. `reply_code` is held or foreign.
Outcome held_by(ReplyCode reply_code, const Reply& pttl, const Reply& value) {
  Outcome outcome = make_outcome(reply_code);
  outcome.holder = holder_of(value);
  outcome.holder.remaining = remaining_from(pttl.integer);
  return outcome;
}

/// Stores `server` in `outcome`: the server's run_id, "" if unknown, or "-" if INFO is denied.
void set_server_id(const std::string& server, Outcome& outcome) {
  outcome.diagnostics.uptime_hidden = server == "-";
  if (!outcome.diagnostics.uptime_hidden) outcome.server_id = server;
}

ParsedReply absent(ReplyCode reply_code) {
  return {make_outcome(reply_code), FollowUp::confirm_absence};
}

/// Parses an OK reply, which may end with the previous run, and then the holder of each slot.
ParsedReply parse_granted(const Reply& reply) {
  constexpr std::size_t kPreviousRun = 3;
  const std::vector<Reply>& elements = reply.elements;
  std::vector<Reply::Kind> types{kInteger, kText, kText};
  while (types.size() < elements.size()) types.push_back(kText);
  if (!has_types(reply, types)) return unexpected();

  const std::optional<std::uint64_t> fence = parse_integer<std::uint64_t>(elements[1].text);
  if (!fence) return unexpected();

  Outcome outcome = make_outcome(ReplyCode::granted);
  outcome.fence = FencingToken(*fence);
  set_server_id(elements[2].text, outcome);
  if (elements.size() > kPreviousRun)
    outcome.previous_run = parse_previous_run(elements[kPreviousRun].text);
  for (std::size_t i = kPreviousRun + 1; i < elements.size(); ++i)
    outcome.holder.slots.push_back(holder_of(elements[i]).id);
  return {std::move(outcome)};
}

/// Parses a HELD reply. If it lists several slots, the outcome describes the first to expire.
ParsedReply parse_held(const Reply& reply) {
  std::vector<Reply::Kind> types{kInteger, kInteger, kText, kText};
  const std::size_t slots = types.size();
  while (types.size() < reply.elements.size()) types.insert(types.end(), {kInteger, kText});
  if (!has_types(reply, types)) return unexpected();

  Outcome outcome = held_by(ReplyCode::held, reply.elements[1], reply.elements[2]);
  set_server_id(reply.elements[3].text, outcome);

  if (types.size() > slots) outcome.holder.slot_remaining = outcome.holder.remaining;
  for (std::size_t i = slots; i < types.size(); i += 2) {
    const Outcome slot = held_by(ReplyCode::held, reply.elements[i], reply.elements[i + 1]);
    outcome.holder.is_pause = outcome.holder.is_pause && slot.holder.is_pause;
    if (reply.elements[i].integer == redis::kPttlNoKey) {
      outcome.holder.slots.emplace_back();
      continue;
    }
    outcome.holder.slots.push_back(slot.holder.id.empty() ? "?" : slot.holder.id);
    if (slot.holder.remaining >= outcome.holder.remaining) continue;
    outcome.holder.remaining = slot.holder.remaining;
    outcome.holder.value = slot.holder.value;
    outcome.holder.notifies_next = slot.holder.notifies_next;
  }
  return {std::move(outcome)};
}

std::string describe_uptime(std::int64_t uptime) {
  if (uptime >= 0) return fmt::format("the server started {}s ago", uptime);
  // The uptime can be negative, because the server computes it from its wall clock.
  return fmt::format("the server's clock was set back by at least {} since it started",
                     printable(Duration() - Duration::seconds(uptime)));
}

ParsedReply parse_acquire(ScriptCode code, const Reply& reply) {
  if (code == ScriptCode::ok) return parse_granted(reply);
  if (code == ScriptCode::held) return parse_held(reply);
  if (code == ScriptCode::stale_attempt && has_types(reply, {kInteger})) {
    return {make_outcome(ReplyCode::failed, "a newer attempt of this run holds the key")};
  }
  if (code == ScriptCode::invalid_counter && has_types(reply, {kInteger})) {
    return {make_outcome(ReplyCode::misconfigured,
                         "the fencing counter key ({KEY}:fence) does not contain a valid counter; "
                         "delete or rename it")};
  }
  if (code == ScriptCode::shared_record && has_types(reply, {kInteger})) {
    return {make_outcome(ReplyCode::misconfigured,
                         "the occurrence record belongs to a job whose name differs only by "
                         "enclosing braces; choose another NAME, or use --forget if that job is "
                         "retired")};
  }

  if (code == ScriptCode::below_min_uptime && has_types(reply, {kInteger, kInteger})) {
    const std::string cause = describe_uptime(reply.elements[1].integer);
    return {make_outcome(ReplyCode::below_min_uptime,
                         cause + ", so --min-uptime excludes it from the quorum")};
  }
  return unexpected();
}

ParsedReply parse_renew(ScriptCode code, const Reply& reply) {
  const bool has_start = has_types(reply, {kInteger, kInteger, kText});
  if (code == ScriptCode::ok && (has_start || has_types(reply, {kInteger, kInteger}))) {
    Outcome outcome = make_outcome(ReplyCode::granted);
    if (has_start) outcome.diagnostics.evicted = parse_evicted(reply.elements[2].text);
    outcome.raised = reply.elements[1].integer == 1;
    return {std::move(outcome)};
  }

  if (code == ScriptCode::held && has_types(reply, {kInteger, kInteger, kText})) {
    return {held_by(ReplyCode::foreign, reply.elements[1], reply.elements[2]),
            FollowUp::confirm_absence};
  }
  if (code == ScriptCode::wrong_type && has_types(reply, {kInteger}))
    return absent(ReplyCode::foreign);
  if (code == ScriptCode::not_found && has_types(reply, {kInteger})) return absent(ReplyCode::gone);
  return unexpected();
}

ParsedReply parse_release(ScriptCode code, const Reply& reply) {
  if (code == ScriptCode::held && has_types(reply, {kInteger, kInteger, kText})) {
    return {held_by(ReplyCode::foreign, reply.elements[1], reply.elements[2]),
            FollowUp::confirm_absence};
  }

  if (!has_types(reply, {kInteger})) return unexpected();
  if (code == ScriptCode::ok) return {make_outcome(ReplyCode::granted)};
  if (code == ScriptCode::held) return absent(ReplyCode::foreign);
  if (code == ScriptCode::not_found) return absent(ReplyCode::gone);
  return unexpected();
}

ParsedReply parse_queue(const Reply& reply) {
  if (!has_types(reply, {kInteger, kText, kText, kInteger, kText})) return unexpected();

  const std::optional<std::uint64_t> ticket = parse_integer<std::uint64_t>(reply.elements[2].text);
  const std::int64_t ahead = reply.elements[3].integer;
  if (!ticket || ahead < 0) return unexpected();

  Outcome outcome = held_by(ReplyCode::held, reply.elements[0], reply.elements[1]);
  if (reply.elements[0].integer == redis::kPttlNoKey) outcome.reply_code = ReplyCode::gone;
  outcome.queue_entry = {
      .ticket = *ticket, .ahead = static_cast<std::uint64_t>(ahead), .subscribed = *ticket > 0};
  outcome.reason = redis::server_error_text(reply.elements[4].text);
  return {std::move(outcome)};
}

}  // namespace

ParsedReply parse_reply(RequestKind kind, const Reply& reply) {
  if (reply.kind == Reply::Kind::error) return parse_error(reply);
  const std::optional<ScriptCode> code = code_of(reply);
  if (!code) return unexpected();

  const bool invalid = code == ScriptCode::invalid_record || code == ScriptCode::invalid_archive;
  if (invalid && has_types(reply, {kInteger})) {
    return {make_outcome(ReplyCode::invalid_record, "invalid occurrence record")};
  }
  if (code == ScriptCode::not_recorded && has_types(reply, {kInteger, kText})) {
    Outcome outcome = to_outcome(redis::classify_error(reply.elements[1].text));
    // Give a release a code that causes no retry: only recording has failed, and the key is free.
    if (kind == RequestKind::release) outcome.reply_code = ReplyCode::invalid_record;
    return {std::move(outcome)};
  }

  switch (kind) {
    case RequestKind::acquire:
    case RequestKind::heal:
      return parse_acquire(*code, reply);
    case RequestKind::renew:
      return parse_renew(*code, reply);
    case RequestKind::release:
      return parse_release(*code, reply);
    case RequestKind::queue:
      return parse_queue(reply);
  }
  RR_UNREACHABLE();
}

ParsedReply parse_once_reply(Reply reply) {
  // Parse an error or an invalid-record reply as usual: it lacks the five appended values.
  if (reply.elements.size() < 2) return parse_reply(RequestKind::acquire, reply);

  constexpr std::ptrdiff_t kAppended = 5;
  if (std::ssize(reply.elements) <= kAppended) return unexpected();
  const Reply appended{.kind = Reply::Kind::array,
                       .elements = {reply.elements.end() - kAppended, reply.elements.end()}};
  reply.elements.resize(reply.elements.size() - kAppended);

  std::optional<core::Starts> starts = parse_starts(appended.elements[0].text);
  if (!starts || !has_types(appended, {kText, kText, kText, kText, kText})) return unexpected();

  const bool finished = has_types(reply, {kInteger}) && code_of(reply) == ScriptCode::finished;
  ParsedReply parsed = finished ? ParsedReply{make_outcome(ReplyCode::finished)}
                                : parse_reply(RequestKind::acquire, reply);

  parsed.outcome.starts = std::move(starts);
  parsed.outcome.previous_run = parse_previous_run(appended.elements[1].text);
  if (const auto seconds = parse_integer<std::uint32_t>(appended.elements[2].text))
    parsed.outcome.diagnostics.server_time = from_unix(*seconds);
  parsed.outcome.diagnostics.evicted = parse_evicted(appended.elements[3].text);
  parsed.outcome.diagnostics.previous_zone = percent_decode(appended.elements[4].text).value_or("");
  return parsed;
}

ParsedReply parse_join_reply(const Reply& reply, FencingToken fence) {
  ParsedReply result = parse_reply(RequestKind::renew, reply);
  if (result.outcome.reply_code == ReplyCode::granted) result.outcome.fence = fence;
  if (result.outcome.reply_code == ReplyCode::gone ||
      result.outcome.reply_code == ReplyCode::foreign) {
    result.outcome = make_outcome(ReplyCode::misconfigured, "the lease of the outer run has ended");
  }
  return result;
}

void apply_subscribe_reply(const Reply& reply, Outcome& queued) {
  const bool subscribed = reply.kind == Reply::Kind::array && !reply.elements.empty() &&
                          reply.elements.front().text == "subscribe";
  if (subscribed) return;

  queued.queue_entry.subscribed = false;
  queued.reason = reply.kind == Reply::Kind::error ? redis::server_error_text(reply.text)
                                                   : "the server does not support SUBSCRIBE";
}

ParsedReply confirm_replication(const ParsedReply& granted, std::int64_t required,
                                const Reply& reply) {
  const std::optional<Failure> failure = redis::check_wait_reply(reply, required);
  return failure ? ParsedReply{to_outcome(*failure)} : granted;
}

ParsedReply confirm_absence(const ParsedReply& tentative, const Reply& role) {
  const std::string_view name = redis::role_name(role);
  if (name == "slave" || name == "replica") {
    return {make_outcome(ReplyCode::failed,
                         fmt::format("the server is a replica ({})", redis::kReplicaRemedy)),
            FollowUp::reconnect};
  }
  if (name == "sentinel") {
    return {make_outcome(ReplyCode::failed, "the server is now a Sentinel"), FollowUp::reconnect};
  }
  return {tentative.outcome};
}

ParsedReply explain_no_eval(const ParsedReply& tentative, const Reply& role) {
  if (redis::role_name(role) != "sentinel") return {tentative.outcome};
  return {make_outcome(ReplyCode::is_sentinel, redis::kSentinelStoresNoData)};
}

Outcome to_outcome(Failure failure) {
  Outcome outcome = make_outcome(reply_code_of(failure.kind), std::move(failure.reason));
  outcome.transient = failure.transient;
  if (failure.is_unproven && core::is_permanent_error(outcome.reply_code))
    outcome.code_if_lasting = std::exchange(outcome.reply_code, ReplyCode::failed);
  return outcome;
}

Notification parse_notification(std::string_view message) {
  const auto turns = parse_integer<std::uint32_t>(take_field(message, ":"));
  return {.turns = std::min(turns.value_or(0), 9U),
          .slot = parse_integer<std::uint32_t>(message).value_or(0)};
}

}  // namespace redlock::store
