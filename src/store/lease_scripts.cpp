#include "store/lease_scripts.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/percent_encoding.h"
#include "base/printable.h"
#include "base/text.h"
#include "store/history.h"
#include "store/lock_status.h"
#include "store/pause.h"
#include "store/scripts.h"

namespace redlock::store {
namespace {

using core::Outcome;
using core::ReplyCode;
using core::RequestKind;
using redis::Command;
using redis::Failure;
using redis::Reply;
using scripts::Code;

using Words = std::vector<std::string>;

/// The keys and arguments of one request. Each function returns the value for the upper-case name
/// in store/lua, where its format is described. For optional keys, see store/scripts.h.
struct ScriptValues {
  const LeaseParameters& lease;
  const Request& request;

  bool heals() const { return request.kind == RequestKind::heal; }
  bool has_only_pause_key() const {
    return request.pause == PauseCheck::alone && !lease.outer_fence;
  }
  bool has_history() const { return request.history != HistoryKey::none && !has_only_pause_key(); }
  /// Only a renewal raises the counter; the acquire or heal of a nested run does not.
  bool raises_counter() const {
    return request.kind == RequestKind::renew && request.fence != FencingToken();
  }

  /// `key`, unless a slot migration leaves an acquire only the pause key.
  std::string reachable(const std::string& key) const {
    return has_only_pause_key() ? store::pause_key(lease.key) : key;
  }
  std::string lock_key() const { return reachable(lease.key_of(request.attempt).get()); }
  std::string history_key() const {
    return has_history() ? store::history_key(lease.key, request.history) : lock_key();
  }
  std::string fence_key() const {
    return reachable(store::fence_key(lease.key_of(request.attempt)));
  }
  std::string pause_key() const {
    return request.reads_pause() ? store::pause_key(lease.key) : lock_key();
  }
  std::string queue_key() const { return waiters_key(lease.key); }
  std::string record_key() const { return occurrence_key(lease.key); }
  /// Appends ARCHIVE_KEY, if the request uses it.
  Words with_archive_key(Words keys) const {
    if (request.archives) keys.push_back(archive_key(lease.key, lease.occurrence));
    return keys;
  }
  Words with_slot_keys(Words keys) const {
    for (const LockKey& slot : lease.slots) keys.push_back(reachable(slot.get()));
    return keys;
  }

  std::string token() const { return lease.token(request.attempt).get(); }
  std::string ttl_ms() const { return std::to_string(std::max(lease.ttl, request.keep).ms()); }
  std::string min_fence() const {
    // A heal raises the counter to at least COMMAND's fencing token, regardless of the clock.
    if (heals()) return std::to_string(request.fence.get());
    return std::to_string(to_unix_ms(lease.began_at(request.attempt)));
  }
  std::string min_uptime() const {
    const std::int64_t seconds = required_uptime(lease.min_uptime);
    if (seconds > 0 && !heals()) return std::to_string(seconds);
    return lease.multiple_servers ? "0" : "";
  }
  std::string pause_check() const {
    if (!request.checks_pause) return "granted";
    return request.reads_pause() ? "read" : "migrating";
  }
  std::string uses_history() const { return has_history() ? "1" : "0"; }
  std::string fence() const { return raises_counter() ? std::to_string(request.fence.get()) : "0"; }
  std::string joined() const { return lease.outer_fence ? "1" : "0"; }
  std::string keep_ms() const {
    if (request.keep.is_infinite()) return "all";
    return request.keep > Duration() ? std::to_string(request.keep.ms() + 1) : "";
  }
  std::string result() const {
    if (!has_history()) return "";
    return request.end ? format_run_end(*request.end) : "discard";
  }
  /// SLOT for acquire_slot.lua.
  std::string slot_suffix() const {
    return "#" + std::to_string(lease.slot_of(request.attempt) + 1);
  }
  std::string lists_holders() const { return lease.multiple_servers ? "1" : "0"; }
  /// SLOT for lib/notify.lua.
  std::string notified_slot() const {
    return lease.has_slots() ? ":" + std::to_string(lease.slot_of(request.attempt)) : "";
  }

  std::string occurrence() const { return encode_occurrence(lease.occurrence); }
  std::string start() const {
    if (!request.start) return "";

    core::Start stored = *request.start;
    if (stored.token.empty()) {
      StartDetails details = lease.details;
      if (request.end) {
        details.took_ms = request.end->took.ms();
        const core::Verdict& verdict = request.end->verdict;
        if (verdict.ending == core::Ending::command_exited)
          details.forwarded_signal = verdict.forwarded_signal;
      }
      stored.token = with_details(lease.token(stored.attempt).get(), details);
    }
    return format_start(stored);
  }
  std::string limit() const {
    return request.reads_only ? "-1" : std::to_string(request.max_starts);
  }
  std::string schedule() const { return format_schedule(lease.details); }
  std::string owner() const {
    return lease.may_have_twin ? std::to_string(stable_hash(lease.key.get())) : "";
  }
  std::string occurrence_channel() const {
    return request.notifies_all ? store::occurrence_channel(lease) : "";
  }
};

// --- one function for each script, with the keys and arguments in the order of its source --------

Command call_acquire(const ScriptValues& v) {
  // Four values share one argument, because this request is limited to ten; see lua/acquire.lua.
  const std::string options =
      fmt::format("{}:{}:{}:{}", v.min_fence(), v.min_uptime(), v.pause_check(), v.uses_history());
  return redis::eval_command(scripts::kAcquire,
                             {v.lock_key(), v.history_key(), v.fence_key(), v.pause_key()},
                             {v.token(), v.ttl_ms(), options});
}

Command call_acquire_slot(const ScriptValues& v) {
  return redis::eval_command(
      scripts::kAcquireSlot,
      v.with_slot_keys({v.lock_key(), v.history_key(), v.fence_key(), v.pause_key()}),
      {v.token(), v.ttl_ms(), v.min_fence(), v.min_uptime(), v.pause_check(), v.uses_history(),
       v.slot_suffix(), v.lists_holders()});
}

Command call_acquire_once(const ScriptValues& v) {
  return redis::eval_command(
      scripts::kAcquireOnce,
      v.with_archive_key(
          {v.lock_key(), v.history_key(), v.fence_key(), v.pause_key(), v.record_key()}),
      {v.token(), v.ttl_ms(), v.min_fence(), v.min_uptime(), v.pause_check(), v.uses_history(),
       v.occurrence(), v.start(), v.limit(), v.schedule(), v.owner()});
}

Command call_renew(const ScriptValues& v) {
  Words keys{v.lock_key()};
  if (v.raises_counter()) keys.push_back(v.fence_key());
  return redis::eval_command(scripts::kRenew, keys, {v.token(), v.ttl_ms(), v.fence(), v.joined()});
}

Command call_renew_once(const ScriptValues& v) {
  const std::string counter = v.raises_counter() ? v.fence_key() : v.lock_key();
  return redis::eval_command(scripts::kRenewOnce,
                             v.with_archive_key({v.lock_key(), counter, v.record_key()}),
                             {v.token(), v.ttl_ms(), v.fence(), v.occurrence(), v.start()});
}

Command call_release(const ScriptValues& v) {
  return redis::eval_command(scripts::kRelease, {v.lock_key(), v.history_key()},
                             {v.token(), v.keep_ms(), v.result()});
}

Command call_release_and_notify(const ScriptValues& v) {
  return redis::eval_command(scripts::kReleaseAndNotify,
                             {v.lock_key(), v.history_key(), v.queue_key()},
                             {v.token(), v.keep_ms(), v.result(), v.notified_slot()});
}

Command call_release_once(const ScriptValues& v) {
  return redis::eval_command(scripts::kReleaseOnce,
                             v.with_archive_key({v.lock_key(), v.history_key(), v.record_key()}),
                             {v.token(), v.keep_ms(), v.result(), v.occurrence(), v.start()});
}

Command call_release_once_and_notify(const ScriptValues& v) {
  return redis::eval_command(
      scripts::kReleaseOnceAndNotify,
      v.with_archive_key({v.lock_key(), v.history_key(), v.queue_key(), v.record_key()}),
      {v.token(), v.keep_ms(), v.result(), v.notified_slot(), v.occurrence(), v.start(),
       v.occurrence_channel()});
}

Command call_record_start(const ScriptValues& v) {
  return redis::eval_command(scripts::kRecordStart, v.with_archive_key({v.record_key()}),
                             {v.occurrence(), v.start()});
}

Command call_record_end(const ScriptValues& v) {
  return redis::eval_command(scripts::kRecordEnd, {v.history_key()}, {v.token(), v.result()});
}

// All waiters derive their score from the first slot's counter, so that scores are comparable.

Command call_queue(const ScriptValues& v) {
  const LockKey& first = v.lease.slots.front();
  const std::string reported = v.request.reads_pause() ? v.pause_key() : first.get();
  return redis::eval_command(scripts::kQueue, {reported, fence_key(first), v.queue_key()},
                             {v.lease.run_id, std::to_string(v.request.ticket)});
}

Command call_queue_for_slots(const ScriptValues& v) {
  const LockKey& first = v.lease.slots.front();
  return redis::eval_command(scripts::kQueueForSlots,
                             v.with_slot_keys({first.get(), fence_key(first), v.queue_key()}),
                             {v.lease.run_id, std::to_string(v.request.ticket)});
}

// --- replies -------------------------------------------------------------------------------------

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
core::KeyHolder holder_of(const Reply& value) {
  core::KeyHolder holder;
  holder.token = value.text.substr(0, kMaxHolderBytes);

  if (parse_pause(holder.token)) {
    holder.is_pause = true;
    holder.notifies_next = true;
    // All pauses get one ID, so that servers with different pauses agree that the job is paused.
    holder.id = "pause";
    return holder;
  }

  // Give the holder an ID that is the same on all servers: for a run its run ID, because the
  // attempt in its token may differ; for another client the key's whole value.
  const std::optional<Holder> parsed = parse_holder(holder.token);
  holder.is_running = parsed && !parsed->finished;
  holder.is_retained = parsed && parsed->finished;
  holder.notifies_next = parsed.has_value() || is_reservation(holder.token);
  holder.id = holder.notifies_next ? holder.token.substr(0, holder.token.find('.')) : holder.token;
  return holder;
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
  outcome.uptime_hidden = server == "-";
  if (!outcome.uptime_hidden) outcome.server_id = server;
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
    if (reply.elements[i].integer == scripts::kPttlNoKey) {
      outcome.holder.slots.emplace_back();
      continue;
    }
    outcome.holder.slots.push_back(slot.holder.id.empty() ? "?" : slot.holder.id);
    if (slot.holder.remaining >= outcome.holder.remaining) continue;
    outcome.holder.remaining = slot.holder.remaining;
    outcome.holder.token = slot.holder.token;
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

ParsedReply parse_acquire(Code code, const Reply& reply) {
  if (code == Code::ok) return parse_granted(reply);
  if (code == Code::held) return parse_held(reply);
  if (code == Code::stale_attempt && has_types(reply, {kInteger})) {
    return {make_outcome(ReplyCode::failed, "a newer attempt of this run holds the key")};
  }
  if (code == Code::invalid_counter && has_types(reply, {kInteger})) {
    return {make_outcome(ReplyCode::misconfigured,
                         "the fencing counter key ({KEY}:fence) does not contain a valid counter; "
                         "delete or rename it")};
  }
  if (code == Code::shared_record && has_types(reply, {kInteger})) {
    return {make_outcome(ReplyCode::misconfigured,
                         "the occurrence record belongs to a job whose name differs only by "
                         "enclosing braces; choose another NAME, or use --forget if that job is "
                         "retired")};
  }

  if (code == Code::below_min_uptime && has_types(reply, {kInteger, kInteger})) {
    const std::string cause = describe_uptime(reply.elements[1].integer);
    return {make_outcome(ReplyCode::below_min_uptime,
                         cause + ", so --min-uptime excludes it from the quorum")};
  }
  return unexpected();
}

ParsedReply parse_renew(Code code, const Reply& reply) {
  const bool has_start = has_types(reply, {kInteger, kInteger, kText});
  if (code == Code::ok && (has_start || has_types(reply, {kInteger, kInteger}))) {
    Outcome outcome = make_outcome(ReplyCode::granted);
    if (has_start) outcome.evicted = reply.elements[2].text;
    outcome.raised = reply.elements[1].integer == 1;
    return {std::move(outcome)};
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
  if (code == Code::ok) return {make_outcome(ReplyCode::granted)};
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
  outcome.reason = redis::server_error_text(reply.elements[4].text);
  return {std::move(outcome)};
}

}  // namespace

std::int64_t required_uptime(Duration min_uptime) {
  // Rounds up and adds 1 s, because the uptime that Redis reports may be up to 1 s too large.
  const std::int64_t ms = min_uptime.ms();
  return ms > 0 ? (ms + 999) / 1000 + 1 : 0;
}

Command script_command(const LeaseParameters& lease, const Request& request) {
  const ScriptValues values{lease, request};
  switch (request.kind) {
    case RequestKind::acquire:
    case RequestKind::heal:
      if (!lease.outer_fence) {
        if (request.reads_starts) return call_acquire_once(values);
        return lease.has_slots() ? call_acquire_slot(values) : call_acquire(values);
      }
      [[fallthrough]];  // a nested run renews the outer lease instead
    case RequestKind::renew:
      return request.start ? call_renew_once(values) : call_renew(values);
    case RequestKind::release:
      if (request.start_only) return call_record_start(values);
      if (request.history_only) return call_record_end(values);
      if (!request.hand_over)
        return request.start ? call_release_once(values) : call_release(values);
      if (request.start || request.notifies_all) return call_release_once_and_notify(values);
      return call_release_and_notify(values);
    case RequestKind::queue:
      if (lease.has_slots() && !request.reads_pause()) return call_queue_for_slots(values);
      return call_queue(values);
  }
  RR_UNREACHABLE();
}

std::string waiter_channel(const LeaseParameters& lease) {
  return notification_channel(lease.key) + lease.run_id;
}

std::string occurrence_channel(const LeaseParameters& lease) {
  if (lease.occurrence.empty()) return {};
  return notification_channel(lease.key) + "once:" + encode_occurrence(lease.occurrence);
}

bool drop_optional_key(Request& request) {
  if (request.kind == RequestKind::renew) {
    if (request.start || request.fence == FencingToken()) return false;
    request.fence = FencingToken();
    return true;
  }

  if (std::exchange(request.hand_over, false)) return true;
  if (request.kind == RequestKind::release && request.start) {
    if (request.start_only) return std::exchange(request.archives, false);
    request.start_only = true;
    return true;
  }

  if (request.kind == RequestKind::acquire && request.history == HistoryKey::none &&
      request.reads_pause()) {
    request.pause = PauseCheck::migrating;
    request.archives = false;
    return true;
  }
  if (request.pause == PauseCheck::migrating) {
    // As a last resort read only the pause key, because a pause must prevent even --on-error run.
    request.pause = PauseCheck::alone;
    request.reads_starts = false;
    return true;
  }

  if (request.history == HistoryKey::none || request.history_only) return false;
  if (request.kind == RequestKind::release) {
    request.history_only = true;
  } else {
    request.history = HistoryKey::none;
  }
  return true;
}

ParsedReply parse_reply(RequestKind kind, const Reply& reply) {
  if (reply.kind == Reply::Kind::error) return parse_error(reply);
  const std::optional<Code> code = scripts::code_of(reply);
  if (!code) return unexpected();

  const bool invalid = code == Code::invalid_record || code == Code::invalid_archive;
  if (invalid && has_types(reply, {kInteger})) {
    return {make_outcome(ReplyCode::invalid_record, "invalid occurrence record")};
  }
  if (code == Code::not_recorded && has_types(reply, {kInteger, kText})) {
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

  const bool finished = has_types(reply, {kInteger}) && scripts::code_of(reply) == Code::finished;
  ParsedReply parsed = finished ? ParsedReply{make_outcome(ReplyCode::finished)}
                                : parse_reply(RequestKind::acquire, reply);

  parsed.outcome.starts = std::move(starts);
  parsed.outcome.previous_run = parse_previous_run(appended.elements[1].text);
  if (const auto seconds = parse_integer<std::uint32_t>(appended.elements[2].text))
    parsed.outcome.server_time = from_unix(*seconds);
  parsed.outcome.evicted = appended.elements[3].text;
  parsed.outcome.previous_zone = percent_decode(appended.elements[4].text).value_or("");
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

}  // namespace redlock::store
