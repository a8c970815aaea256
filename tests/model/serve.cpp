#include "model/serve.h"

#include <algorithm>

namespace redlock::model {
namespace {

using core::ReplyCode;

void set_reply(Message& message, ReplyCode what) {
  message.reply_code = static_cast<std::uint8_t>(what);
}

std::int32_t ttl_of(const Rules& rules) {
  if (!rules.timed) return 0;
  const Duration ttl = rules.lease.timing.ttl;
  const bool early = rules.mutant == Mutant::early_expiry;
  return static_cast<std::int32_t>((early ? ttl - rules.lease.timing.drift() * 2 : ttl).ns());
}

bool is_owned_by(const Server& server, const Sender& sender) {
  return server.owner == sender.client + 1 && server.run == sender.run;
}

bool token_matches(const Server& server, const Sender& sender, const Message& message) {
  return is_owned_by(server, sender) && server.attempt == message.attempt;
}

void store(Server& server, const Sender& sender, const Message& message, const Rules& rules) {
  server.owner = static_cast<std::uint8_t>(sender.client + 1);
  server.run = sender.run;
  server.attempt = message.attempt;
  server.remaining = ttl_of(rules);
  if (!rules.track_order) return;
  const auto tag = static_cast<std::uint8_t>(tag_of(sender.client, sender.run) + 1);
  const auto end = std::remove(server.order.begin(), server.order.end(), tag);
  std::fill(end, server.order.end(), std::uint8_t{0});
  *std::find(server.order.begin(), server.order.end(), std::uint8_t{0}) = tag;
}

/// The record as the sender receives it.
Record read_record(const Server& server, const Sender& sender, const Rules& rules) {
  Record starts;
  if (rules.mutant == Mutant::record_unread) return starts;
  for (std::size_t tag = 0; tag < kTags; ++tag) {
    starts.at(relative_to(tag_of(sender.client, sender.run), tag)) = server.record[tag];
  }
  return starts;
}

bool is_finished(const Record& starts, std::uint8_t limit) {
  return has_success(starts) ||
         std::ranges::count_if(starts.begin() + 1, starts.end(), &Entry::counts) >= limit;
}

void record_start(Server& server, const Sender& sender, const RecordRequest& request,
                  Mutant mutant) {
  Entry start = request.start;
  if (!start.present()) return;
  if (mutant == Mutant::start_ignored && start.is(StartState::running)) return;
  if (mutant == Mutant::cancel_ignored && start.is(StartState::cancelled)) return;
  if (mutant == Mutant::failure_as_success && start.is(StartState::failed)) {
    start = Entry(start.attempt(), StartState::succeeded);
  }
  Entry& stored = server.record.at(relative_to(tag_of(sender.client, sender.run), request.run));
  if (start.rank() > stored.rank() || mutant == Mutant::last_write_wins) stored = start;
}

/// Encodes the holder relative to the sender, so that it is invariant under swapping the clients.
/// With an occurrence it is the holder's index in the reply's record.
std::uint8_t holder_of(const Server& server, const Sender& sender, const Rules& rules) {
  if (rules.lease.once) {
    return relative_to(tag_of(sender.client, sender.run), tag_of(server.owner - 1U, server.run));
  }
  return static_cast<std::uint8_t>((server.owner == sender.client + 1 ? 0 : 8) + server.run);
}

void acquire(Server& server, const Sender& sender, Message& message, const Rules& rules) {
  if (server.owner != 0 && !is_owned_by(server, sender)) {
    set_reply(message, ReplyCode::held);
    message.holder = holder_of(server, sender, rules);
    message.remaining = server.remaining;
    return;
  }
  if (server.owner != 0 && server.attempt > message.attempt)
    return set_reply(message, ReplyCode::failed);
  const bool heals = message.kind == Operation::heal;
  const bool votes =
      heals || server.until_min_uptime <= 0 || rules.mutant == Mutant::ignores_min_uptime;
  const std::uint8_t limit = message.occurrence.limit;
  const bool finished = limit != 0 && is_finished(read_record(server, sender, rules), limit);
  if ((finished || !votes) && !token_matches(server, sender, message)) {
    delete_key(server);
    return set_reply(message, finished ? ReplyCode::finished : ReplyCode::below_min_uptime);
  }
  const std::uint8_t min_counter = heals ? message.fence : sender.floor;
  server.counter = std::max(static_cast<std::uint8_t>(server.counter + 1), min_counter);
  store(server, sender, message, rules);
  set_reply(message, ReplyCode::granted);
  message.number = server.counter;
  record_start(server, sender, message.occurrence, rules.mutant);
  if (rules.mutant == Mutant::vote_records_start) {
    record_start(server, sender, {.start = {message.attempt, StartState::running}}, rules.mutant);
  }
}

void renew(Server& server, const Sender& sender, Message& message, const Rules& rules) {
  const bool recreates = rules.mutant == Mutant::renew_recreates && server.owner == 0;
  if (recreates) store(server, sender, message, rules);
  if (!token_matches(server, sender, message)) {
    return set_reply(message, server.owner == 0 ? ReplyCode::gone : ReplyCode::foreign);
  }
  server.remaining = ttl_of(rules);
  if (rules.mutant != Mutant::raise_ignored) {
    server.counter = std::max(server.counter, message.fence);
  }
  set_reply(message, ReplyCode::granted);
  message.raised = 1;
  record_start(server, sender, message.occurrence, rules.mutant);
}

void release(Server& server, const Sender& sender, Message& message, const Rules& rules) {
  if (rules.mutant != Mutant::result_needs_key || token_matches(server, sender, message)) {
    record_start(server, sender, message.occurrence, rules.mutant);
  }
  const bool any = rules.mutant == Mutant::release_any && server.owner != 0;
  if (!token_matches(server, sender, message) && !any) {
    return set_reply(message, server.owner == 0 ? ReplyCode::gone : ReplyCode::foreign);
  }
  delete_key(server);
  set_reply(message, ReplyCode::granted);
}

}  // namespace

void delete_key(Server& server) {
  server.owner = server.run = server.attempt = 0;
  server.remaining = 0;
}

void serve(Server& server, const Sender& sender, Message& message, const Rules& rules) {
  message.stage = Stage::reply;
  if (sender.private_server) {
    // No other client uses this server, so every request succeeds.
    set_reply(message, ReplyCode::granted);
    message.number = 1;
    message.raised = 1;
    return;
  }
  switch (message.kind) {
    case Operation::acquire:
    case Operation::heal:
      acquire(server, sender, message, rules);
      if (message.occurrence.limit != 0) message.starts = read_record(server, sender, rules);
      return;
    case Operation::renew:
      return renew(server, sender, message, rules);
    case Operation::release:
      return release(server, sender, message, rules);
    case Operation::record:
      return record_start(server, sender, message.occurrence, rules.mutant);
  }
}

}  // namespace redlock::model
