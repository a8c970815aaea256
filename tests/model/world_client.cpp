// Client transitions: passes inputs to the lease and applies its effects to the model.
#include <algorithm>
#include <bit>
#include <string>
#include <utility>

#include "base/assert.h"
#include "model/world.h"

namespace redlock::model {
namespace {

bool sets_key(Operation kind) {
  return kind == Operation::acquire || kind == Operation::heal;
}

std::uint8_t largest_of(std::uint32_t numbers) {
  return static_cast<std::uint8_t>(std::bit_width(numbers) - (numbers == 0 ? 0 : 1));
}

}  // namespace

void World::record_violation(Property property, std::string what) {
  if ((rules_.properties & property) == 0 || violation_) return;
  violation_ = Violation{property, std::move(what)};
}

void World::begin(std::uint8_t index, std::uint8_t floor) {
  Client& client = state_->clients[index];
  client.lease = cache_.fresh();
  client.age = 0;
  ++client.run;
  client.floor = floor;
  client.must_exceed = largest_of(state_->granted);
  feed(index, {.kind = Input::begin});
}

/// Requests already sent outlive the process; the next run uses new connections.
void World::end_process(std::uint8_t index, bool killed) {
  for (std::uint8_t node = 0; node < kNodes; ++node) {
    make_orphans(index, node, killed);
    state_->sites[node].links[index] = {};
  }
  state_->clients[index] = {.run = state_->clients[index].run};
  state_->clients[1U - index].other_running = 0;
}

void World::deliver_reply(std::uint8_t index, std::uint8_t node) {
  Link& link = state_->sites[node].links[index];
  const Client& client = state_->clients[index];
  const Message message = link.messages[0];
  link.messages = {link.messages[1], Message{}};
  if (rules_.timed && message.kind == Operation::renew) {
    const auto sent = static_cast<std::int32_t>(cache_.sent_before(client.lease, node, false));
    const bool granted = message.reply_code == static_cast<std::uint8_t>(core::ReplyCode::granted);
    (granted ? link.confirmed : link.missing) = std::min(sent + client.age, kMaxAge);
  }
  if (rules_.lease.once) count_vote(index, node, message);
  feed(index, {.kind = Input::reply,
               .node = node,
               .to_release = message.kind == Operation::release,
               .reply_code = message.reply_code,
               .number = message.number,
               .raised = message.raised,
               .holder = message.holder,
               .remaining = message.remaining,
               .starts = message.starts,
               .has_starts = message.occurrence.limit != 0});
}

/// Without clocks, the client's local time first advances to its wakeup.
void World::tick(std::uint8_t index) {
  Client& client = state_->clients[index];
  if (!rules_.timed) {
    client.age = static_cast<std::int32_t>(std::max<std::int64_t>(next_tick(client), 0));
  }
  const LeaseId before = client.lease;
  const std::int32_t age = client.age;
  const bool was_voting = summary(client).state == core::Lease::State::acquiring;
  feed(index, {.kind = Input::tick});
  if (was_voting && (rules_.properties & awaits_every_vote) != 0) check_awaited_votes(index);
  if (client.lease == before && age == 0 && next_tick(client) <= 0) {
    record_violation(no_deadlock, "a wakeup makes no progress");
  }
}

void World::check_awaited_votes(std::uint8_t index) {
  const Client& client = state_->clients[index];
  if (client.lease == 0 || summary(client).state != core::Lease::State::rolling_back ||
      summary(client).refusal != core::Refusal::split)
    return;

  for (std::uint8_t node = 0; node < kNodes; ++node) {
    const auto waited = Duration::nanoseconds(cache_.sent_before(client.lease, node, false));
    if (waited > Duration() && waited < rules_.lease.timing.node_timeout)
      record_violation(awaits_every_vote, "a vote is split without a reply that is not overdue");
  }
}

void World::feed(std::uint8_t index, const Input& input) {
  Client& client = state_->clients[index];
  const std::uint8_t attempt = summary(client).attempt;
  const Step& step = cache_.step(client.lease, client.age, input);
  if (input_log != nullptr)
    input_log->push_back({index, client.lease, client.age, input, step.lease});
  client.lease = step.lease;
  client.age = 0;
  // All ended leases are one state, whose attempt is arbitrary.
  if (summary(client).attempt != attempt && summary(client).state != core::Lease::State::ended) {
    client.must_exceed = largest_of(state_->granted);
    if (rules_.lease.once) observe_attempt(index);
  }
  for (const Effect& effect : step.effects) {
    perform(index, effect);
    if (client.lease == 0) return;
  }
  if (!can_prune_run(client)) return;
  if (summary(client).state == core::Lease::State::rolling_back) {
    check_refusal(index, summary(client).refusal);
  }
  end_process(index, false);
}

/// Without clocks only the path to the grant matters. After a grant or a failed attempt, a client
/// only deletes keys, which expiry also models, or has requests executed, which orphans also model.
/// So the run ends there, and the next one may begin. A run for an occurrence continues until it
/// has sent its result.
bool World::can_prune_run(const Client& client) const {
  if (rules_.timed || client.job != Job::none) return false;
  switch (summary(client).state) {
    case core::Lease::State::acquiring:
      return false;
    case core::Lease::State::backing_off:
      return at_search_bound(client);
    case core::Lease::State::rolling_back:
      return summary(client).attempt >= rules_.attempts ||
             summary(client).refusal == core::Refusal::already_done ||
             summary(client).refusal == core::Refusal::exhausted;
    case core::Lease::State::holding:
      return rules_.rounds == 0;
    case core::Lease::State::idle:
    case core::Lease::State::suspended:
      return false;
    case core::Lease::State::lost:
    case core::Lease::State::releasing:
    case core::Lease::State::ended:
      return true;
  }
  return false;
}

void World::perform(std::uint8_t index, const Effect& effect) {
  switch (effect.kind) {
    case Effect::send:
      return send(index, effect);
    case Effect::granted:
      if (rules_.lease.once) state_->clients[index].job = Job::granted;
      return grant(index, effect);
    case Effect::lost:
      return;
    case Effect::released:
      if (effect.everywhere) check_released_everywhere(index);
      if (effect.recorded) check_result_recorded(index);
      return end_process(index, false);
    case Effect::gave_up:
      check_refusal(index, effect.refusal);
      return end_process(index, false);
  }
}

void World::send(std::uint8_t index, const Effect& effect) {
  Site& site = state_->sites[effect.node];
  Link& link = site.links[index];
  const auto kind = static_cast<Operation>(effect.request);
  const auto same =
      std::count_if(link.messages.begin(), link.messages.end(), [kind](const Message& message) {
        return message.stage != Stage::none &&
               (message.kind == Operation::release) == (kind == Operation::release);
      });
  if (same > 0) record_violation(one_in_flight, "two requests of the same kind are in flight");
  // A server that never had the key needs no confirmations while the lease is valid.
  if (rules_.timed && kind == Operation::heal && link.missing < kMaxAge) {
    std::size_t confirmations = 0;
    for (const Site& other : state_->sites) {
      const std::int32_t confirmed = other.links[index].confirmed;
      if (&other != &site && confirmed < kMaxAge && confirmed <= link.missing) ++confirmations;
    }
    if (confirmations < quorum()) {
      record_violation(heal_confirmed, "a key is restored without the confirmations of a quorum");
    }
  }
  const auto free =
      std::find_if(link.messages.begin(), link.messages.end(),
                   [](const Message& message) { return message.stage == Stage::none; });
  if (free == link.messages.end()) {
    return record_violation(one_in_flight, "three requests are in flight");
  }
  *free = {.stage = link.up != 0 ? Stage::wire : Stage::waiting,
           .kind = kind,
           .attempt = effect.attempt,
           .fence = effect.fence,
           .occurrence = effect.occurrence};
}

void World::grant(std::uint8_t index, const Effect& effect) {
  // After data loss, token order depends on the clients' clocks alone and is not checked.
  if (state_->restarts != rules_.restarts) return;
  const std::uint8_t number = effect.fence;
  const std::string text = ": " + std::to_string(number);
  RR_ASSERT(number < 32);
  if ((state_->granted >> number & 1U) != 0) {
    record_violation(fence_unique, "a fencing token is granted twice" + text);
  }
  if (number <= state_->clients[index].must_exceed) {
    record_violation(fence_grows, "a fencing token does not exceed one granted before" + text);
  }
  if (rules_.timed && number <= largest_of(state_->granted)) {
    record_violation(fence_by_grant, "fencing tokens do not grow from grant to grant" + text);
  }
  if (rules_.track_order) check_order(index, effect);
  state_->granted |= 1U << number;
}

/// If two fencing quorums share a server, the order of the keys on it must match the token order.
void World::check_order(std::uint8_t index, const Effect& effect) {
  const std::uint8_t tag = tag_of(index, state_->clients[index].run);
  state_->numbers[tag] = effect.fence;
  for (std::size_t node = 0; node < kNodes; ++node) {
    if ((effect.agreeing >> node & 1U) == 0) continue;
    Server& server = state_->sites[node].server;
    const auto position_of = [&server](std::size_t run) {
      return std::find(server.order.begin(), server.order.end(), run + 1) - server.order.begin();
    };
    for (std::size_t other = 0; other < state_->numbers.size(); ++other) {
      if (((static_cast<unsigned>(server.counted) >> other) & 1U) == 0) continue;
      const bool earlier = position_of(other) < position_of(tag);
      const bool smaller = state_->numbers[other] < effect.fence;
      if (earlier != smaller || state_->numbers[other] == effect.fence) {
        record_violation(fence_order,
                         "the keys on a server and the fencing tokens differ in order");
      }
    }
    server.counted = static_cast<std::uint8_t>(server.counted | 1U << tag);
  }
}

void World::check_released_everywhere(std::uint8_t index) {
  if (state_->faulted != 0) return;
  for (const Site& site : state_->sites) {
    const bool key =
        site.server.owner == index + 1 && site.server.run == state_->clients[index].run;
    const auto& messages = site.links[index].messages;
    const bool in_flight = std::any_of(messages.begin(), messages.end(), [](const Message& one) {
      return one.stage == Stage::wire && sets_key(one.kind);
    });
    if (key || in_flight)
      record_violation(no_key_left, "a key may remain despite Released::everywhere");
  }
}

}  // namespace redlock::model
