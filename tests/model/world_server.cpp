// Transitions of servers, connections and time.
#include <algorithm>
#include <string>
#include <utility>

#include "base/assert.h"
#include "model/serve.h"
#include "model/world.h"

namespace redlock::model {
namespace {

constexpr std::size_t kPrivate = 2;  ///< the server index for Mutant::private_server

void age(std::int32_t& since, std::int32_t by) {
  since += std::min(by, kMaxAge - since);
}

void count_down(std::int32_t& left, std::int32_t by) {
  left = std::max(left - by, 0);
}

void add_orphan(Server& server, const Orphan& orphan) {
  const auto free = std::ranges::find(server.orphans, 0, &Orphan::present);
  RR_ASSERT(free != server.orphans.end());  // a request must not be dropped silently
  *free = orphan;
}

}  // namespace

std::optional<Violation> World::apply(State& state, const Action& action) {
  state_ = &state;
  violation_.reset();
  if (input_log != nullptr) input_log->clear();
  Site& site = state.sites[action.node];
  switch (action.kind) {
    case Action::begin:
      begin(action.client, action.arg);
      break;
    case Action::serve:
      serve_next(action.client, action.node);
      break;
    case Action::reply:
      site.server.dirty = 0;
      deliver_reply(action.client, action.node);
      break;
    case Action::serve_orphan:
      serve_orphan(action.node, action.arg);
      break;
    case Action::tick:
      tick(action.client);
      break;
    case Action::release:
      end_job(action.client, Exit{action.arg});
      feed(action.client, {.kind = Input::release, .exit = Exit{action.arg}});
      break;
    case Action::start:
      start_job(action.client);
      break;
    case Action::decline:
      decline_job(action.client);
      break;
    case Action::fork_keeper:
      fork_keeper(action.client);
      break;
    case Action::crash:
      --state.crashes;
      state.faulted = 1;
      end_process(action.client, true);
      break;
    case Action::disconnect:
    case Action::fail_connect:
      --state.disconnects;
      state.faulted = 1;
      disconnect(action.client, action.node);
      break;
    case Action::connect:
      connect(action.client, action.node);
      break;
    case Action::detect_restart:
      site.links[action.client].dead = 0;
      fail_requests(action.client, action.node);
      break;
    case Action::restart:
      restart(action.node);
      break;
    case Action::expire:
      site.server.dirty = 1;
      delete_key(site.server);
      break;
    case Action::advance_time:
      advance_time();
      break;
    case Action::pause:
      --state.pauses;
      state.clients[action.client].paused = 1;
      break;
    case Action::resume:
      state.clients[action.client].paused = 0;
      break;
  }
  for (Site& each : state.sites) drop_inert_orphans(each.server);
  return violation_;
}

void World::execute(std::uint8_t node, const Orphan& sender, Message& message) {
  Server& server = state_->sites[node].server;
  server.dirty = 1;
  const Server before = server;
  const bool own_server = rules_.mutant == Mutant::private_server && node == kPrivate;
  serve(server, {sender.client, sender.run, sender.floor, own_server}, message, rules_);
  if (rules_.lease.once) {
    observe_record(server);
    // success_final depends on when a success is stored, so that action must not be deferred.
    if (has_success(server.record) && !has_success(before.record)) server.dirty = 0;
  }
  const bool changed = server.owner != before.owner || server.run != before.run ||
                       server.attempt != before.attempt || server.remaining != before.remaining;
  const bool was_foreign =
      before.owner != 0 && (before.owner != sender.client + 1 || before.run != sender.run);
  if (changed && was_foreign) {
    record_violation(foreign_key, "a request changed another holder's key");
  }
  if (message.kind == Operation::renew && before.owner == 0 && server.owner != 0) {
    record_violation(heal_confirmed, "a renewal recreated a key");
  }
}

void World::serve_next(std::uint8_t client, std::uint8_t node) {
  for (Message& message : state_->sites[node].links[client].messages) {
    if (message.stage != Stage::wire) continue;
    const Client& sender = state_->clients[client];
    if (rules_.mutant == Mutant::record_after_release && message.kind == Operation::release) {
      add_orphan(state_->sites[node].server, {.present = 1,
                                              .client = client,
                                              .run = sender.run,
                                              .kind = Operation::release,
                                              .occurrence = std::exchange(message.occurrence, {})});
    }
    execute(node, {.client = client, .run = sender.run, .floor = sender.floor}, message);
    return;
  }
  RR_UNREACHABLE();
}

void World::serve_orphan(std::uint8_t node, std::uint8_t which) {
  auto& orphans = state_->sites[node].server.orphans;
  const Orphan orphan = orphans[which];
  std::copy(orphans.begin() + which + 1, orphans.end(), orphans.begin() + which);
  orphans.back() = {};
  Message message{.stage = Stage::wire,
                  .kind = orphan.kind,
                  .attempt = orphan.attempt,
                  .fence = orphan.fence,
                  .occurrence = orphan.occurrence};
  execute(node, orphan, message);
}

/// The requests of the exiting runner become orphans, and the keeper has to reconnect.
void World::fork_keeper(std::uint8_t index) {
  Client& client = state_->clients[index];
  client.job = Job::kept;
  state_->faulted = 1;  // the new connections can take any time
  state_->clients[1U - index].other_running = 0;

  const Input release{.kind = Input::release, .exit = Exit::forked};
  for (const Effect& effect : cache_.step_copy(client.lease, client.age, release)) {
    if (effect.kind != Effect::send) continue;
    add_orphan(state_->sites[effect.node].server,
               {.present = 1,
                .client = index,
                .run = client.run,
                .kind = effect.keeps_key ? Operation::record : Operation::release,
                .attempt = effect.attempt,
                .occurrence = effect.occurrence});
  }

  const auto nodes = static_cast<std::uint8_t>(rules_.lease.servers);
  for (std::uint8_t node = 0; node < nodes; ++node) {
    make_orphans(index, node, false);
    fail_requests(index, node);
  }
}

/// The connection is lost or cannot be established.
void World::disconnect(std::uint8_t client, std::uint8_t node) {
  make_orphans(client, node, true);
  fail_requests(client, node);
}

void World::make_orphans(std::uint8_t client, std::uint8_t node, bool broken) {
  Site& site = state_->sites[node];
  auto& orphans = site.server.orphans;
  if (site.links[client].dead != 0) return;
  std::uint8_t connection = 0;
  for (const Orphan& orphan : orphans) {
    if (orphan.present != 0 && orphan.client == client &&
        orphan.run == state_->clients[client].run) {
      connection = std::max(connection, static_cast<std::uint8_t>(orphan.connection + 1));
    }
  }
  for (const Message& message : site.links[client].messages) {
    if (message.stage != Stage::wire || covered_by_expiry(message)) continue;
    add_orphan(site.server,
               {.present = static_cast<std::uint8_t>(broken || message.delayed != 0 ? 2 : 1),
                .client = client,
                .run = state_->clients[client].run,
                .connection = connection,
                .floor = state_->clients[client].floor,
                .kind = message.kind,
                .attempt = message.attempt,
                .fence = message.fence,
                .occurrence = message.occurrence});
  }
}

/// Removes orphans that can no longer have any effect.
void World::drop_inert_orphans(Server& server) const {
  if (server.orphans[0].present == 0) return;
  const auto is_inert = [&](const Orphan& orphan) {
    if (orphan.present == 0) return true;
    if (orphan.kind == Operation::acquire || orphan.kind == Operation::heal) return false;
    const bool is_release = orphan.kind == Operation::release || orphan.kind == Operation::record;
    if (is_release && orphan.occurrence.start.present()) return false;
    if (rules_.mutant == Mutant::release_any || rules_.mutant == Mutant::renew_recreates) {
      return false;
    }
    if (server.owner == orphan.client + 1 && server.run == orphan.run) return false;
    const auto sets = [&](Operation kind) {
      return kind == Operation::acquire || kind == Operation::heal;
    };
    const bool from_orphan =
        std::any_of(server.orphans.begin(), server.orphans.end(), [&](const Orphan& other) {
          return other.present != 0 && other.client == orphan.client && other.run == orphan.run &&
                 sets(other.kind);
        });
    // While the process lives it may set the key again.
    const bool alive = state_->clients[orphan.client].lease != 0 &&
                       state_->clients[orphan.client].run == orphan.run;
    return !from_orphan && !alive;
  };
  const auto end = std::remove_if(server.orphans.begin(), server.orphans.end(), is_inert);
  std::fill(end, server.orphans.end(), Orphan{});
}

/// Reports all in-flight and buffered requests to the client as failed.
void World::fail_requests(std::uint8_t client, std::uint8_t node) {
  Link& link = state_->sites[node].links[client];
  const auto lost = link.messages;
  const bool was_up = link.up != 0;
  link.up = 0;
  link.messages = {};
  const auto unknown = static_cast<std::uint8_t>(core::ReplyCode::unknown);
  for (const Message& message : lost) {
    if (message.stage == Stage::none) continue;
    feed(client, {.kind = Input::reply,
                  .node = node,
                  .to_release = message.kind == Operation::release,
                  .reply_code = unknown});
    if (state_->clients[client].lease == 0) return;
  }
  if (was_up) feed(client, {.kind = Input::link, .node = node, .up = 0});
}

void World::connect(std::uint8_t client, std::uint8_t node) {
  Link& link = state_->sites[node].links[client];
  link.up = 1;
  for (Message& message : link.messages) {
    if (message.stage == Stage::waiting) message.stage = Stage::wire;
  }
  feed(client, {.kind = Input::link, .node = node, .up = 1});
}

/// Loses all data and all unexecuted requests. Replies in flight still arrive.
void World::restart(std::uint8_t node) {
  --state_->restarts;
  state_->faulted = 1;
  Site& site = state_->sites[node];
  site.server = {};
  if (rules_.timed)
    site.server.until_min_uptime = static_cast<std::int32_t>(rules_.lease.timing.ttl.ns());
  for (std::size_t i = 0; i < kClients; ++i) {
    if (state_->clients[i].lease != 0 && site.links[i].up != 0) site.links[i].dead = 1;
  }
}

void World::advance_time() {
  const std::int32_t span = next_deadline(*state_).value();
  state_->delays = static_cast<std::uint8_t>(state_->delays - count_newly_delayed(*state_));
  for (Site& site : state_->sites) {
    for (std::size_t i = 0; i < kClients; ++i) {
      Link& link = site.links[i];
      for (Message& message : link.messages) {
        if (becomes_delayed(state_->clients[i], link, message)) message.delayed = 1;
      }
    }
    for (Orphan& orphan : site.server.orphans) {
      if (orphan.present != 0) orphan.present = 2;
    }
  }
  count_down(state_->history.lease_left, span);
  for (Client& client : state_->clients) {
    if (client.lease != 0) age(client.age, span);
  }
  for (Site& site : state_->sites) {
    site.server.dirty = 0;
    count_down(site.server.until_min_uptime, span);
    if (site.server.owner != 0) {
      count_down(site.server.remaining, span);
      if (site.server.remaining == 0) delete_key(site.server);
    }
    for (Link& link : site.links) {
      age(link.confirmed, span);
      age(link.missing, span);
    }
  }
}

}  // namespace redlock::model
