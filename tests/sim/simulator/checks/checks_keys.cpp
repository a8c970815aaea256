// Checks of keys: quorum, ownership, healing and cleanup.
#include <algorithm>
#include <set>

#include "core/deadlines.h"
#include "sim/simulator/checks/checks.h"
#include "sim/simulator/host.h"
#include "sim/simulator/world.h"

namespace redlock::sim {

// --- a valid lease implies a quorum

void Checks::on_data_loss(Server& server) {
  counter_lost_ = true;
  occurrences.on_data_loss(server);
  reports.on_data_loss();
  for (std::uint32_t slot = 0; slot < world_.plan.slots; ++slot) {
    const Key* const key = server.key(slot);
    if (key == nullptr || key->run == kForeignClient) continue;
    lost_keys_[server.index].push_back({key->run, key->attempt, key->expires});
    for (const auto& host : world_.hosts) {
      if (host->run_id() != key->run) continue;

      // Each renewal round tries to set the key on the servers that lack it.
      RunState& state = state_of(*host);
      const TimePoint next_round =
          std::max(state.granted_at, state.blocked_at) + world_.plan.timing.renew_interval;
      if (world_.schedule.now() >= next_round) continue;

      const auto remaining = std::ranges::count_if(world_.servers, [&](const auto& other) {
        return other->index != server.index && other->holds(key->run, key->attempt) &&
               state.servers[other->index].acknowledged == key->attempt;
      });
      state.lost_bare_quorum |=
          static_cast<std::size_t>(remaining) < core::quorum_of(world_.servers.size());
    }
  }
}

/// Other runs can block the remaining servers until a job on a bare quorum has to stop.
void Checks::on_stop_deadline(const Host& host) {
  RunState& state = state_of(host);
  const auto granted =
      std::ranges::count(state.servers, host.attempt(), &ServerState::acknowledged);
  const bool is_bare = static_cast<std::size_t>(granted) <= core::quorum_of(world_.servers.size());
  const bool is_blocked =
      world_.schedule.now() < state.blocked_at + world_.plan.timing.renew_interval;
  state.lost_bare_quorum |= is_bare && is_blocked && state.blocked_at > state.granted_at;
}

void Checks::erase_lost_key(std::size_t server, std::uint64_t run) {
  std::erase_if(lost_keys_[server], [run](const LostKey& lost_key) { return lost_key.run == run; });
}

bool Checks::has_lost_key(std::size_t server, std::uint64_t run, core::Attempt attempt) {
  if (lost_keys_.empty()) return false;
  std::vector<LostKey>& lost_keys = lost_keys_[server];
  const TimePoint now = world_.servers[server]->local();
  std::erase_if(lost_keys, [now](const LostKey& lost_key) { return lost_key.expires <= now; });
  return std::any_of(lost_keys.begin(), lost_keys.end(), [&](const LostKey& lost_key) {
    return lost_key.run == run && lost_key.attempt == attempt;
  });
}

/// The number of distinct servers that hold the key of the host's current attempt.
std::size_t Checks::keys_of(const Host& host, bool include_lost) {
  std::size_t count = 0;
  for (std::size_t i = 0; i < host.links.size(); ++i) {
    const std::size_t server = host.links[i]->server();
    const bool duplicate =
        std::any_of(host.links.begin(), host.links.begin() + static_cast<std::ptrdiff_t>(i),
                    [server](const auto& earlier) { return earlier->server() == server; });
    if (duplicate) continue;
    const bool holds = world_.servers[server]->holds(host.run_id(), host.attempt()) ||
                       (include_lost && has_lost_key(server, host.run_id(), host.attempt()));
    count += holds ? 1 : 0;
  }
  return count;
}

void Checks::check_validity(const Host& host) {
  // If the runner has died, the guard relies on the lease until the stop deadline.
  const bool guard_only = host.run() == nullptr && host.guard.job_alive();
  const TimePoint until = guard_only ? host.guard.page().stop : host.valid_until();
  if (until <= host.local()) return;
  if (keys_of(host, true) >= core::quorum_of(host.links.size())) return;
  violate(Check::validity, host_name(host.index) + " considers its lease valid without a quorum");
}

void Checks::on_reply(const Host& host, const core::ServerReply& reply) {
  const std::size_t server = host.links[reply.server.get()]->server();
  record_rejection(host, server, reply.outcome);
  occurrences.on_reply(host, reply.outcome);
  switch (reply.outcome.reply_code) {
    case core::ReplyCode::gone:
    case core::ReplyCode::foreign:
      erase_lost_key(server, host.run_id());
      break;
    case core::ReplyCode::granted:
      state_of(host).servers[server].acknowledged = state_of(host).servers[server].carried;
      state_of(host).servers[server].has_answered = true;
      break;
    case core::ReplyCode::held:
      state_of(host).blocked_at = world_.schedule.now();
      state_of(host).servers[server].has_answered = true;
      break;
    case core::ReplyCode::finished:
      state_of(host).servers[server].has_answered = true;
      break;
    case core::ReplyCode::below_min_uptime:
    case core::ReplyCode::invalid_record:
    case core::ReplyCode::failed:
    case core::ReplyCode::refused:
    case core::ReplyCode::misconfigured:
    case core::ReplyCode::is_sentinel:
    case core::ReplyCode::unknown:
      break;
  }

  RunState& run = state_of(host);
  std::vector<Message>& pending = run.servers[reply.server.get()].pending;
  const auto answered = std::ranges::find(
      pending, reply.request, [](const Message& message) { return message.request.id; });
  record_vote(host, answered->request, reply.outcome);
  run.slowest_reply = std::max(run.slowest_reply, world_.schedule.now() - answered->sent);
  if (!world_.plan.broken.requests_stay_pending) pending.erase(answered);
}

// --- ownership and healing

void Checks::on_execute(Server& server, const Message& message) {
  if (message.request.kind == core::RequestKind::release) reports.on_release(server, message);
  const bool ours = server.holds(message.run, message.request.attempt);
  for (const auto& host : world_.hosts) {
    const bool current = host->attempt() == message.request.attempt;
    if (host->run_id() != message.run || !current) continue;
    if (message.request.kind == core::RequestKind::release) check_history(*host, message.request);
    ServerState& known = state_of(*host).servers[server.index];
    // A server that never had the key has not lost it.
    if (!ours && known.carried != message.request.attempt) continue;
    TimePoint& since = ours ? known.confirmed : known.missing;
    if (message.request.kind == core::RequestKind::renew) since = std::max(since, message.sent);
  }
}

void Checks::check_history(const Host& host, const core::Request& release) {
  if (release.end || state_of(host).job_attempt != release.attempt) return;
  violate(Check::history, "the release omits the job result of " + host_name(host.index));
}

void Checks::on_key_set(Server& server, const Message& message) {
  expiries.on_key_set(message.run);
  const Key* const key = server.key(core::slot_of(message.request.attempt, world_.plan.slots));
  if (key != nullptr && key->run != message.run) {
    violate(Check::foreign_key, "run " + std::to_string(message.run) +
                                    " overwrites the key of run " + std::to_string(key->run) +
                                    " on node " + std::to_string(server.index + 1));
  }
  erase_lost_key(server.index, message.run);
  occurrences.on_key_set(server, message);
  for (const auto& host : world_.hosts) {
    if (host->run_id() == message.run) {
      state_of(*host).servers[server.index].carried = message.request.attempt;
    }
  }
  if (message.request.kind != core::RequestKind::renew || key != nullptr) return;
  for (const auto& host : world_.hosts) {
    if (host->run_id() == message.run) check_confirmations(*host, server.index, message.sent);
  }
}

void Checks::on_key_deleted(Server& server, std::uint64_t by, std::uint32_t slot) {
  const Key* const key = server.key(slot);
  if (key == nullptr || key->run == by) return;
  violate(Check::foreign_key, "run " + std::to_string(by) + " deletes the key of run " +
                                  std::to_string(key->run) + " on node " +
                                  std::to_string(server.index + 1));
}

/// Restoring the key on `server` requires that a quorum of other servers has confirmed it, in
/// requests sent at or after `since`.
void Checks::check_confirmations(const Host& host, std::size_t server, TimePoint since) {
  std::set<std::size_t> confirming;
  for (const auto& link : host.links) {
    const bool confirmed = state_of(host).servers[link->server()].confirmed >= since;
    if (link->server() != server && confirmed) confirming.insert(link->server());
  }
  if (confirming.size() >= core::quorum_of(host.links.size())) return;
  violate(Check::heal, host_name(host.index) + " restores its key on node " +
                           std::to_string(server + 1) + " with too few confirmations");
}

// --- cleanup

/// Runs about a second after the exit, when requests to slow servers have arrived. Skips links with
/// a fault since one second before the exit: the release may be lost or overtake an earlier
/// request, and the TTL then removes the key. Also skips a runner that was paused until its release
/// timeout, and a key that a snapshot has revived; see "Data loss" in redlock-run-limits(7).
void Checks::check_leaked_keys(const Host& host) {
  const TimePoint since = world_.schedule.now() - Duration::seconds(1);
  if (host.runner.resumed_at() >= since) return;

  const std::uint64_t run = host.run_id();
  const bool has_won = state_of(host).granted;
  const std::uint32_t last_slot = core::slot_of(host.attempt(), world_.plan.slots);
  world_.schedule.in(Duration::milliseconds(950), [=, this, &host] {
    for (const auto& link : host.links) {
      for (std::uint32_t slot = 0; slot < world_.plan.slots; ++slot) {
        const Key* const key = world_.servers[link->server()]->key(slot);
        if (key == nullptr || key->run != run || key->finished || key->revived) continue;
        if (link->last_fault() >= since) continue;
        // A holder sets its key on a server at once, and does not repeat a failed release of a slot
        // that it has tried before.
        if (has_won && slot != last_slot && link->last_fault() >= key->sent) continue;
        // The server has confirmed such a release, so the run cannot know of the key.
        if (link->was_released_before_set(*key)) continue;
        // A release that ends the wait for a distant replica needs a new connection, and the run
        // may exit before it has one.
        if (world_.plan.replica_delay > Duration() && link->last_abandoned_wait() >= since)
          continue;
        violate(Check::leaked_key, "run " + std::to_string(run) + " leaked its key on node " +
                                       std::to_string(link->server() + 1));
      }
    }
  });
}

}  // namespace redlock::sim
