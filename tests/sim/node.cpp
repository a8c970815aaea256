#include "sim/node.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "sim/world.h"

namespace redlock::sim {
namespace {

constexpr std::int64_t kSecond = 1'000'000'000;

}  // namespace

Node::Node(World& world, std::size_t i, Clock clock) : index(i), world_(world), clock_(clock) {
  // It has been up for long.
  started_at_ = local().ns() / kSecond - 1'000'000;
}

TimePoint Node::local() const {
  return clock_.read(world_.schedule.now());
}

std::uint32_t Node::slot_of(const Message& message) const {
  return core::slot_of(message.request.attempt, world_.plan.slots);
}

const Key* Node::key(std::uint32_t slot) {
  std::optional<Key>& key = memory_.slots[slot].key;
  if (key && key->expires <= local() && !world_.plan.broken.keys_never_expire) key.reset();
  return key ? &*key : nullptr;
}

const Key* Node::key_in_the_way_of(std::uint64_t run, std::uint32_t slot) {
  const Key* const held = key(slot);
  const bool kept = held != nullptr && held->run == run && held->attempt == core::Attempt();
  return kept ? nullptr : held;
}

bool Node::holds(std::uint64_t run, core::Attempt attempt) {
  const Key* const held = key(core::slot_of(attempt, world_.plan.slots));
  return held != nullptr && held->run == run && held->attempt == attempt;
}

/// Redis counts whole seconds of its clock, from the whole second in which it was started.
std::int64_t Node::uptime_seconds() const {
  return local().ns() / kSecond - started_at_;
}

core::Outcome Node::execute(const Message& message) {
  world_.checks.executes(*this, message);
  switch (message.request.kind) {
    case core::RequestKind::acquire:
    case core::RequestKind::heal:
      return acquire(message);
    case core::RequestKind::renew:
      return renew(message);
    case core::RequestKind::release:
      return release(message);
    case core::RequestKind::queue:
      return queue(message);
  }
  return {};
}

core::Outcome Node::held_by(const Key& key) const {
  core::Outcome outcome;
  outcome.answer = core::Answer::held;
  outcome.remaining = key.expires - local();
  outcome.holder_id = key.run == kStranger ? "a stranger" : "run " + std::to_string(key.run);
  outcome.holder = outcome.holder_id + "." + std::to_string(key.attempt.get());
  outcome.calls_next = key.run != kStranger;
  outcome.finished = key.over;
  return outcome;
}

/// Of several slots the one that is free first, and who has each of them.
core::Outcome Node::held_for(std::uint64_t run, std::uint32_t slot) {
  core::Outcome outcome = held_by(*key(slot));
  for (std::uint32_t i = 0; world_.plan.slots > 1 && i < world_.plan.slots; ++i) {
    const Key* const one = key_in_the_way_of(run, i);
    if (one == nullptr) {
      outcome.slots.emplace_back();
      continue;
    }
    core::Outcome other = held_by(*one);
    std::vector<std::string> slots = std::move(outcome.slots);
    slots.push_back(other.holder_id);
    if (other.remaining < outcome.remaining) outcome = std::move(other);
    outcome.slots = std::move(slots);
  }
  return outcome;
}

core::Outcome Node::acquire(const Message& message) {
  const bool heals = message.request.kind == core::RequestKind::heal;
  const Plan& plan = world_.plan;
  const bool asks_uptime = plan.min_uptime > Duration() && !heals;
  core::Outcome outcome;
  const std::uint32_t slot = slot_of(message);
  const Key* const held = key_in_the_way_of(message.run, slot);
  if (held != nullptr && held->run != message.run && !plan.broken.acquire_overwrites) {
    outcome = held_for(message.run, slot);
  } else if (held != nullptr && held->run == message.run &&
             held->attempt > message.request.attempt) {
    outcome.answer = core::Answer::failed;
    return outcome;
  } else if (held == nullptr && asks_uptime &&
             uptime_seconds() < (plan.min_uptime.ms() + 999) / 1000 + 1) {
    outcome.answer = core::Answer::young;
    if (plan.broken.says_young_but_sets) set_key(message);
    return outcome;
  } else {
    const std::uint64_t least = heals ? message.request.fence.get() : message.floor;
    std::uint64_t& counter = memory_.slots[slot].counter;
    if (!plan.broken.counter_stands_still) ++counter;
    counter = std::max(counter, least);
    set_key(message);
    outcome.answer = core::Answer::granted;
    outcome.fence = FencingToken(counter);
  }
  if (plan.nodes > 1 || asks_uptime) {
    outcome.server = "s" + std::to_string(index) + "." + std::to_string(starts_);
  }
  return outcome;
}

core::Outcome Node::renew(const Message& message) {
  core::Outcome outcome;
  const std::uint32_t slot = slot_of(message);
  const Key* const held = key(slot);
  const bool ours = holds(message.run, message.request.attempt);
  const Broken& broken = world_.plan.broken;
  const bool wrongly = held == nullptr ? broken.renew_recreates : broken.renew_ignores_token;
  if (!ours && !wrongly) {
    outcome.answer = held == nullptr ? core::Answer::gone : core::Answer::foreign;
    if (held != nullptr) outcome.holder = held_by(*held).holder;
    return outcome;
  }
  set_key(message);
  if (!broken.raise_is_ignored) {
    std::uint64_t& counter = memory_.slots[slot].counter;
    counter = std::max(counter, message.request.fence.get());
  }
  outcome.answer = core::Answer::granted;
  outcome.raised = true;
  return outcome;
}

core::Outcome Node::release(const Message& message) {
  core::Outcome outcome;
  const std::uint32_t slot = slot_of(message);
  const Key* const held = key_in_the_way_of(message.run, slot);
  const bool kept = held == nullptr && key(slot) != nullptr;
  const bool ours = holds(message.run, message.request.attempt);
  if (ours && message.request.keep > Duration()) {
    if (!message.request.keep.is_infinite()) {
      Key& taken = *memory_.slots[slot].key;
      taken.expires = local() + message.request.keep;
      taken.over = true;
    }
    leave_line(message.run);
    call_next(false, slot);
    outcome.answer = core::Answer::granted;
    return outcome;
  }
  if (ours || (world_.plan.broken.release_ignores_token && held != nullptr)) {
    drop_key(message.run, slot);
    outcome.answer = core::Answer::granted;
  } else {
    outcome.answer = held == nullptr ? core::Answer::gone : core::Answer::foreign;
  }
  if (message.request.hand_over) {
    if (kept) drop_key(message.run, slot);
    leave_line(message.run);
    if (key(slot) == nullptr) call_next(kept || outcome.answer == core::Answer::granted, slot);
  }
  return outcome;
}

// --- the waiting line

bool Node::queues(std::uint64_t run) const {
  return std::any_of(memory_.line.begin(), memory_.line.end(),
                     [run](const auto& one) { return one.second == run; });
}

void Node::leave_line(std::uint64_t run) {
  std::erase_if(memory_.line, [run](const auto& one) { return one.second == run; });
}

void Node::listen(std::uint64_t run, Link* link, std::uint64_t number) {
  if (link == nullptr) {
    listeners_.erase(run);
  } else {
    listeners_[run] = {link, number};
  }
}

core::Outcome Node::queue(const Message& message) {
  core::Outcome outcome;
  outcome.answer = core::Answer::held;
  outcome.remaining = Duration::infinite();
  for (std::uint32_t slot = 0; slot < world_.plan.slots; ++slot) {
    const Key* const held = key_in_the_way_of(message.run, slot);
    if (held == nullptr) {
      outcome = core::Outcome();
      outcome.answer = core::Answer::gone;
      break;
    }
    if (held->expires - local() < outcome.remaining) outcome = held_by(*held);
  }
  std::uint64_t place = message.request.place;
  if (place == 0) {
    const std::uint64_t last = memory_.line.empty() ? 0 : memory_.line.rbegin()->first;
    place = std::max(memory_.slots[0].counter, last + 1);
  }
  leave_line(message.run);
  const auto it = memory_.line.insert({place, message.run}).first;
  const auto ahead = std::distance(memory_.line.begin(), it);
  if (world_.plan.broken.registrations_are_lost) memory_.line.erase(it);
  outcome.standing = {
      .place = place, .ahead = static_cast<std::uint64_t>(ahead), .listening = true};
  return outcome;
}

/// Whether the server believes that `run` hears it.
bool Node::tell(std::uint64_t run, std::uint32_t turns, std::uint32_t slot) {
  const auto listener = listeners_.find(run);
  return listener != listeners_.end() &&
         listener->second.link->call(listener->second.connection, turns, slot);
}

/// The first that listens is called and taken out, and the lock kept for it, if it was held. The
/// two behind it and the eighth, or the last before that, are to stand by.
void Node::call_next(bool keep, std::uint32_t slot) {
  std::uint32_t rank = 0;
  for (const auto& [place, run] : memory_.line) {
    const bool last = rank == 7 || rank + 1 == memory_.line.size();
    if (rank > 0 && (rank < 3 || last)) tell(run, std::min(rank, 3U), slot);
    if (rank++ == 7) break;
  }
  while (!memory_.line.empty()) {
    const std::uint64_t run = memory_.line.begin()->second;
    memory_.line.erase(memory_.line.begin());
    if (!tell(run, 0, slot)) continue;
    const TimePoint until = local() + Duration::milliseconds(200);
    if (keep) {
      memory_.slots[slot].key = Key{run, core::Attempt(), until, world_.schedule.now()};
    }
    return;
  }
}

void Node::set_key(const Message& message) {
  world_.checks.key_is_set(*this, message);
  memory_.slots[slot_of(message)].key =
      Key{message.run, message.request.attempt,
          local() + std::max(world_.plan.timing.ttl, message.request.keep), message.sent};
}

void Node::drop_key(std::uint64_t by, std::uint32_t slot) {
  world_.checks.key_is_dropped(*this, by, slot);
  memory_.slots[slot].key.reset();
}

void Node::take_for_stranger(Duration ttl) {
  memory_.slots[0].key = Key{kStranger, {}, local() + ttl, world_.schedule.now()};
}

void Node::crash(Memory memory) {
  static constexpr const char* kWords[] = {"node %n crashes, keeping its memory",
                                           "node %n crashes and forgets everything",
                                           "node %n crashes and will have an old snapshot"};
  world_.note(Trace::kNobody, kWords[static_cast<int>(memory)], index);
  ++world_.counts.restarts;
  running_ = false;
  hangs_until_ = TimePoint::past();
  if (memory != Memory::kept) {
    world_.checks.memory_is_lost(*this);
    memory_ = memory == Memory::stale ? saved_ : State{};
  }
  listeners_.clear();
  world_.for_links_of(index, [](Link& link) { link.server_crashed(); });
}

void Node::start() {
  if (running_) return;
  running_ = true;
  ++starts_;
  started_at_ = local().ns() / kSecond;
  disturbed_ = world_.schedule.now();
  world_.note(Trace::kNobody, "node %n is up again", index);
}

void Node::hang(TimePoint until) {
  world_.note(Trace::kNobody, "node %n hangs", index);
  hangs_until_ = std::max(hangs_until_, until);
}

void Node::go_on() {
  world_.note(Trace::kNobody, "node %n goes on", index);
  disturbed_ = std::max(disturbed_, std::min(hangs_until_, world_.schedule.now()));
  hangs_until_ = TimePoint::past();
  world_.for_links_of(index, [](Link& link) { link.pump(); });
}

TimePoint Node::disturbed() const {
  return running_ ? std::max(disturbed_, hangs_until_) : TimePoint::never();
}

}  // namespace redlock::sim
