#include "sim/simulator/server.h"

#include <algorithm>
#include <string>
#include <utility>

#include "sim/simulator/world.h"

namespace redlock::sim {
namespace {

constexpr std::int64_t kSecond = 1'000'000'000;
constexpr Duration kReservationTtl = Duration::milliseconds(200);
constexpr Duration kWaitQueueTtl = Duration::seconds(180);

}  // namespace

Server::Server(World& world, std::size_t i, Clock clock) : index(i), world_(world), clock_(clock) {
  // The initial uptime exceeds any minimum.
  started_at_ = local().ns() / kSecond - 1'000'000;
}

TimePoint Server::local() const {
  return clock_.read(world_.schedule.now());
}

std::uint32_t Server::slot_of(const Message& message) const {
  return core::slot_of(message.request.attempt, world_.plan.slots);
}

const Key* Server::key(std::uint32_t slot) {
  std::optional<Key>& key = data_.slots[slot].key;
  if (key && key->expires <= local() && !world_.plan.broken.keys_never_expire) key.reset();
  return key ? &*key : nullptr;
}

const Key* Server::blocking_key(std::uint64_t run, std::uint32_t slot) {
  const Key* const held = key(slot);
  const bool reserved = held != nullptr && held->run == run && held->attempt == core::Attempt();
  return reserved ? nullptr : held;
}

bool Server::holds(std::uint64_t run, core::Attempt attempt) {
  const Key* const held = key(core::slot_of(attempt, world_.plan.slots));
  return held != nullptr && held->run == run && held->attempt == attempt;
}

bool Server::matches_token(const Message& message) {
  return holds(message.run, message.request.attempt) && !key(slot_of(message))->finished;
}

/// Redis truncates both the start time and the current time to seconds.
std::int64_t Server::uptime_seconds() const {
  return local().ns() / kSecond - started_at_;
}

core::Outcome Server::execute(const Message& message) {
  world_.checks.on_execute(*this, message);
  switch (message.request.kind) {
    case core::RequestKind::acquire:
    case core::RequestKind::heal:
      return message.request.reads_starts ? acquire_once(message) : acquire(message);
    case core::RequestKind::renew:
      return has(WriteFault::rejected) && matches_token(message) ? write_error() : renew(message);
    case core::RequestKind::release:
      if (has(WriteFault::rejected) && (matches_token(message) || message.request.start))
        return write_error();
      record_start(message);
      record_release(message);
      if (message.request.hand_over && message.request.notifies_all)
        notify_occurrence(message.occurrence);
      return release(message);
    case core::RequestKind::queue:
      return queue(message);
  }
  return {};
}

core::LockValue::Kind Server::kind_of(const Key& key) {
  using enum core::LockValue::Kind;
  if (key.run == kPause) return pause;
  if (key.run == kForeignClient) return foreign;
  if (key.finished) return retained;
  return key.attempt == core::Attempt() ? reservation : running;
}

core::Outcome Server::held_by(const Key& key, core::ReplyCode reply_code) const {
  core::Outcome outcome;
  outcome.reply_code = reply_code;
  outcome.holder.remaining = key.expires.is_never() ? Duration::infinite() : key.expires - local();
  outcome.holder.value.kind = kind_of(key);
  if (key.run == kPause) {
    outcome.holder.value.token = outcome.holder.id = "pause";
    outcome.holder.is_pause = outcome.holder.notifies_next = true;
    return outcome;
  }
  outcome.holder.id = key.run == kForeignClient ? "another client" : run_name(key.run);
  outcome.holder.value.token =
      outcome.holder.id + "." + std::to_string(key.attempt.get()) + (key.finished ? "+" : "");
  outcome.holder.notifies_next = key.run != kForeignClient;
  outcome.holder.is_running = key.attempt != core::Attempt() && !key.finished;
  outcome.holder.is_retained = key.finished;
  return outcome;
}

/// With several slots, lists all holders and reports the slot that expires first.
core::Outcome Server::held_with_slots(std::uint32_t slot) {
  core::Outcome outcome = held_by(*key(slot));
  if (world_.plan.slots > 1 && !world_.plan.broken.slot_ttls_are_mixed)
    outcome.holder.slot_remaining = outcome.holder.remaining;
  for (std::uint32_t i = 0; world_.plan.slots > 1 && i < world_.plan.slots; ++i) {
    if (key(i) == nullptr) {
      outcome.holder.slots.emplace_back();
      outcome.holder.is_pause = false;
      continue;
    }
    const core::Outcome other = held_by(*key(i));
    outcome.holder.slots.push_back(other.holder.id);
    outcome.holder.is_pause = outcome.holder.is_pause && other.holder.is_pause;
    if (other.holder.remaining >= outcome.holder.remaining) continue;
    outcome.holder.remaining = other.holder.remaining;
    outcome.holder.value = other.holder.value;
    outcome.holder.notifies_next = other.holder.notifies_next;
  }
  return outcome;
}

/// A pause counts as the holder of every slot.
core::Outcome Server::held_by_pause() {
  core::Outcome outcome = held_by(*pause_key());
  if (world_.plan.slots == 1) return outcome;
  outcome.holder.slots.assign(world_.plan.slots, outcome.holder.id);
  outcome.holder.slot_remaining = outcome.holder.remaining;
  return outcome;
}

core::Outcome Server::acquire(const Message& message, bool finished) {
  const bool heals = message.request.kind == core::RequestKind::heal;
  const Plan& plan = world_.plan;
  const bool checks_uptime = plan.min_uptime > Duration() && !heals;
  const bool low_uptime =
      checks_uptime && uptime_seconds() < (plan.min_uptime.ms() + 999) / 1000 + 1;
  core::Outcome outcome;
  const std::uint32_t slot = slot_of(message);
  const bool paused = message.request.checks_pause && pause_key() != nullptr;
  const Key* held = blocking_key(message.run, slot);
  const bool replaces_pause =
      held != nullptr && held->run == kPause && !message.request.checks_pause;
  if (replaces_pause) held = nullptr;
  if (held != nullptr && held->run != message.run && !plan.broken.acquire_overwrites) {
    outcome = paused ? held_by_pause() : held_with_slots(slot);
  } else if (held != nullptr && held->run == message.run &&
             (held->finished || held->attempt > message.request.attempt)) {
    outcome.reply_code = core::ReplyCode::failed;
    return outcome;
  } else if (!holds(message.run, message.request.attempt) && paused) {
    if (held != nullptr) drop_key(message.run, slot);
    outcome = held_by_pause();
  } else if (!holds(message.run, message.request.attempt) && (finished || low_uptime)) {
    outcome.reply_code = finished ? core::ReplyCode::finished : core::ReplyCode::below_min_uptime;
    if (held != nullptr) drop_key(message.run, slot);
    if (plan.broken.rejects_but_sets) set_key(message);
    return outcome;
  } else if (refuses_new_keys()) {
    return write_error();
  } else {
    const std::uint64_t min_fence = heals ? message.request.fence.get() : message.floor;
    std::uint64_t& counter = data_.slots[slot].counter;
    if (!plan.broken.counter_not_incremented) ++counter;
    counter = std::max(counter, min_fence);
    if (replaces_pause) data_.slots[slot].key.reset();
    set_key(message);
    outcome.previous_run = previous_run(message);
    if (message.keeps_history)
      history().record_acquisition(run_name(message.run), message.request.attempt, slot, local());
    outcome.reply_code = core::ReplyCode::granted;
    outcome.fence = FencingToken(counter);
    if (plan.servers > 1) outcome.holder.slots = held_with_slots(slot).holder.slots;
  }
  if (plan.servers > 1 || checks_uptime) {
    outcome.server_id = "s" + std::to_string(index) + "." + std::to_string(starts_);
  }
  return outcome;
}

std::optional<core::PastRun> Server::previous_run(const Message& message) const {
  if (!message.keeps_history || world_.plan.broken.history_is_hidden) return std::nullopt;
  return data_.history.previous_run(run_name(message.run), slot_of(message), local());
}

void Server::record_release(const Message& message) {
  if (!message.keeps_history) return;
  // A release does not name its slot.
  const auto slot = world_.plan.slots == 1 ? std::optional(0U) : std::nullopt;
  history().record_release(run_name(message.run), message.request.attempt, message.request.end,
                           slot, local());
}

std::string Server::add_notice(const Notice& notice, const std::string& id) {
  if (world_.plan.broken.notices_are_lost) return notice.reporter;
  if (world_.plan.broken.notices_name_nobody) return "-";
  return record().add_notice(notice, id);
}

core::Outcome Server::acquire_once(const Message& message) {
  const std::string& id = message.occurrence;
  const std::uint32_t limit =
      world_.plan.broken.start_limit_is_ignored ? 0 : message.request.max_starts;
  const bool finished =
      message.request.reads_only || record().is_finished(id, run_name(message.run), limit);
  core::Outcome outcome = acquire(message, finished && !world_.plan.broken.finished_is_ignored);
  if (outcome.reply_code == core::ReplyCode::failed && refuses_new_keys()) return outcome;
  if (outcome.reply_code == core::ReplyCode::granted) record_start(message);
  outcome.previous_run = previous_run(message);
  outcome.starts = record().starts_of(id);
  if (world_.plan.broken.hidden_starts) {
    std::erase_if(*outcome.starts, [this](const core::Start& start) {
      return start.state == world_.plan.broken.hidden_starts;
    });
  }
  return outcome;
}

void Server::record_start(const Message& message) {
  if (!message.request.start) return;
  core::Start start = *message.request.start;
  const Defects& broken = world_.plan.broken;
  if (start.state == broken.dropped_starts) return;
  if (start.state == core::Start::State::running)
    start.state = broken.running_stored_as.value_or(start.state);
  record().add(message.occurrence, start);
  world_.checks.occurrences.on_stored(*this, message);
  if (world_.on_record_written) world_.on_record_written(*this);
}

void Server::notify_occurrence(const std::string& id) {
  for (const auto& [run, subscription] : occurrence_subscribers_) {
    if (subscription.first == id) subscription.second(0, 0);
  }
}

core::Outcome Server::renew(const Message& message) {
  core::Outcome outcome;
  const std::uint32_t slot = slot_of(message);
  const Key* const held = key(slot);
  const Defects& broken = world_.plan.broken;
  const bool faulty = held == nullptr ? broken.renew_recreates : broken.renew_ignores_token;
  if (!matches_token(message) && !faulty) {
    if (held != nullptr) return held_by(*held, core::ReplyCode::foreign);
    outcome.reply_code = core::ReplyCode::gone;
    return outcome;
  }
  set_key(message);
  record_start(message);
  if (!broken.raise_is_ignored) {
    std::uint64_t& counter = data_.slots[slot].counter;
    counter = std::max(counter, message.request.fence.get());
  }
  outcome.reply_code = core::ReplyCode::granted;
  outcome.raised = message.request.fence != FencingToken();
  return outcome;
}

core::Outcome Server::release(const Message& message) {
  const core::Request& request = message.request;
  const std::uint32_t slot = slot_of(message);
  // Only a release that also leaves the queue cancels the run's own reservation.
  const Key* const held = request.hand_over ? blocking_key(message.run, slot) : key(slot);
  const bool ours = matches_token(message);
  if (request.hand_over) dequeue(message.run);
  core::Outcome outcome;
  if (held != nullptr && !ours && !world_.plan.broken.release_ignores_token) {
    outcome.reply_code = core::ReplyCode::foreign;
    return request.hand_over ? held_by(*held, outcome.reply_code) : outcome;
  }
  outcome.reply_code = held == nullptr ? core::ReplyCode::gone : core::ReplyCode::granted;
  const bool retains = ours && request.keep > Duration();
  const bool deletes = !retains && key(slot) != nullptr;
  if (deletes) drop_key(message.run, slot);
  if (retains && !request.keep.is_infinite()) {
    Key& retained = *data_.slots[slot].key;
    retained.expires = local() + Duration::milliseconds(request.keep.ms() + 1);
    retained.finished = true;
  }
  if (request.hand_over) notify_waiters(deletes, slot);
  return outcome;
}

Server::WaitQueue& Server::waiters() {
  if (data_.waiters_expire <= local()) data_.waiters.clear();
  return data_.waiters;
}

void Server::dequeue(std::uint64_t run) {
  std::erase_if(waiters(), [run](const auto& waiter) { return waiter.second == run; });
}

core::Outcome Server::queue(const Message& message) {
  core::Outcome outcome;
  for (std::uint32_t slot = 0; slot < world_.plan.slots; ++slot) {
    const Key* const held =
        message.request.checks_pause ? pause_key() : blocking_key(message.run, slot);
    if (held == nullptr) {
      outcome = core::Outcome();
      outcome.reply_code = core::ReplyCode::gone;
      break;
    }
    if (slot == 0 || held_by(*held).holder.remaining < outcome.holder.remaining)
      outcome = held_by(*held);
  }
  if (refuses_new_keys()) return outcome;

  std::uint64_t ticket = message.request.ticket;
  if (ticket == 0) {
    const std::uint64_t last = waiters().empty() ? 0 : waiters().rbegin()->first;
    ticket = std::max(data_.slots[0].counter, last + 1);
  }
  dequeue(message.run);
  data_.waiters_expire = local() + kWaitQueueTtl;
  const auto it = waiters().insert({ticket, message.run}).first;
  const auto ahead = std::distance(waiters().begin(), it);
  if (world_.plan.broken.registrations_are_lost) waiters().erase(it);
  outcome.queue_entry = {
      .ticket = ticket, .ahead = static_cast<std::uint64_t>(ahead), .subscribed = true};
  return outcome;
}

/// Returns whether PUBLISH would report a receiver.
bool Server::notify(std::uint64_t run, std::uint32_t turns, std::uint32_t slot) {
  const auto subscriber = subscribers_.find(run);
  return subscriber != subscribers_.end() && subscriber->second(turns, slot);
}

/// Notifies the second, third and eighth (or last) waiter as standbys, then dequeues waiters until
/// one receives its notification. With `reserve`, the lock is reserved for that waiter.
void Server::notify_waiters(bool reserve, std::uint32_t slot) {
  std::uint32_t rank = 0;
  for (const auto& [ticket, run] : waiters()) {
    const bool last = rank == 7 || rank + 1 == waiters().size();
    if (rank > 0 && (rank < 3 || last)) notify(run, std::min(rank, 3U), slot);
    if (rank++ == 7) break;
  }
  while (!waiters().empty()) {
    const std::uint64_t run = waiters().begin()->second;
    waiters().erase(waiters().begin());
    if (!notify(run, 0, slot)) continue;
    const TimePoint until = local() + kReservationTtl;
    if (reserve) {
      data_.slots[slot].key = Key{run, core::Attempt(), until, world_.schedule.now()};
    }
    return;
  }
}

void Server::set_key(const Message& message) {
  world_.checks.on_key_set(*this, message);

  // A request can arrive after a later one, whose reply has already extended the holder's lease.
  const TimePoint sent = holds(message.run, message.request.attempt)
                             ? std::max(key(slot_of(message))->sent, message.sent)
                             : message.sent;
  data_.slots[slot_of(message)].key = Key{
      message.run, message.request.attempt,
      local() + std::max(message.ttl.value_or(world_.plan.timing.ttl), message.request.keep), sent};
}

void Server::drop_key(std::uint64_t by, std::uint32_t slot) {
  world_.checks.on_key_deleted(*this, by, slot);
  data_.slots[slot].key.reset();
}

void Server::set_foreign_key(Duration ttl, std::uint32_t slot) {
  data_.slots[slot].key = Key{kForeignClient, {}, local() + ttl, world_.schedule.now()};
}

void Server::evict_key(std::uint32_t slot) {
  world_.record(Trace::kNone, "node %n loses a key", index);
  world_.checks.on_data_loss(*this);
  data_.slots[slot].key.reset();
}

const Key* Server::pause_key() {
  return data_.pause && data_.pause->expires > local() ? &*data_.pause : nullptr;
}

TimePoint Server::paused_until() const {
  return data_.pause ? std::max(pause_ended_, clock_.when(data_.pause->expires)) : pause_ended_;
}

void Server::end_pause() {
  pause_ended_ = std::min(paused_until(), world_.schedule.now());
  data_.pause.reset();
}

void Server::pause_job(Duration duration) {
  world_.record(Trace::kNone, "the job is paused on node %n", index);
  const TimePoint expires = duration.is_infinite() ? TimePoint::never() : local() + duration;
  const Key pause{kPause, {}, expires, world_.schedule.now()};
  if (pause_key() == nullptr || pause_key()->expires < expires) data_.pause = pause;
  if (key() == nullptr || (key()->run == kPause && key()->expires < expires))
    data_.slots[0].key = pause;
}

void Server::resume_job() {
  const bool has_copy = key() != nullptr && key()->run == kPause;
  if (pause_key() == nullptr && !has_copy) return;
  world_.record(Trace::kNone, "the job is resumed on node %n", index);
  end_pause();
  if (has_copy) data_.slots[0].key.reset();
  if (key() == nullptr) notify_waiters(false, 0);
}

void Server::crash(Memory memory) {
  static constexpr const char* kEvents[] = {"node %n crashes and keeps its data",
                                            "node %n crashes and loses its data",
                                            "node %n crashes and reverts to its last snapshot"};
  world_.record(Trace::kNone, kEvents[static_cast<int>(memory)], index);
  ++world_.counts.restarts;
  running_ = false;
  hangs_until_ = TimePoint::past();
  if (memory != Memory::kept) {
    world_.checks.on_data_loss(*this);
    end_pause();
  }
  if (memory == Memory::lost) data_ = State{};
  if (memory == Memory::stale) load_snapshot();
  subscribers_.clear();
  occurrence_subscribers_.clear();
  world_.for_links_of(index, [](Link& link) { link.server_crashed(); });
}

void Server::load_snapshot() {
  State restored = snapshot_;
  for (std::uint32_t slot = 0; slot < kMaxSlots; ++slot) {
    const std::optional<Key>& current = data_.slots[slot].key;
    std::optional<Key>& old = restored.slots[slot].key;
    if (!old) continue;
    old->revived = !current || current->revived || current->run != old->run ||
                   current->attempt != old->attempt;
  }
  data_ = std::move(restored);
}

void Server::start() {
  if (running_) return;
  running_ = true;
  ++starts_;
  started_at_ = local().ns() / kSecond;
  last_outage_ = world_.schedule.now();
  world_.record(Trace::kNone, "node %n is up again", index);
}

void Server::hang(TimePoint until) {
  world_.record(Trace::kNone, "node %n hangs", index);
  hangs_until_ = std::max(hangs_until_, until);
}

void Server::resume() {
  world_.record(Trace::kNone, "node %n resumes", index);
  last_outage_ = std::max(last_outage_, std::min(hangs_until_, world_.schedule.now()));
  hangs_until_ = TimePoint::past();
  world_.for_links_of(index, [](Link& link) { link.pump(); });
}

void Server::fail_writes(WriteFault fault, TimePoint until) {
  static constexpr const char* kEvents[] = {"node %n runs out of memory", "node %n rejects writes",
                                            "node %n loses its replica"};
  world_.record(Trace::kNone, kEvents[static_cast<int>(fault)], index);
  write_fault_ = fault;
  writes_fail_until_ = until;
}

void Server::accept_writes() {
  writes_fail_until_ = std::min(writes_fail_until_, world_.schedule.now());
}

bool Server::has(WriteFault fault) const {
  return write_fault_ == fault && world_.schedule.now() < writes_fail_until_;
}

bool Server::refuses_new_keys() const {
  return has(WriteFault::out_of_memory) || has(WriteFault::rejected);
}

core::Outcome Server::write_error() const {
  core::Outcome outcome;
  outcome.reply_code = core::ReplyCode::failed;
  outcome.transient = has(WriteFault::rejected);
  return outcome;
}

TimePoint Server::last_outage() const {
  return running_ ? std::max(last_outage_, hangs_until_) : TimePoint::never();
}

}  // namespace redlock::sim
