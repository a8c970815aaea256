#include "sim/simulator/link.h"

#include <algorithm>
#include <utility>

#include "sim/simulator/host.h"
#include "sim/simulator/world.h"

namespace redlock::sim {

Link::Link(World& world, Host& host, std::size_t entry, Server& server)
    : world_(world), host_(host), entry_(entry), server_(server) {
  const Plan& plan = world.plan;
  if (host.index != server.index) distance_ = plan.site_round_trip;
  if (plan.max_distance > Duration()) distance_ = distance_ + world.rng.up_to(plan.max_distance);
}

Duration Link::delay() const {
  const Plan& plan = world_.plan;
  const bool slow = plan.slow_one_in > 0 && !world_.is_fault_free(server_.index) &&
                    world_.rng.one_in(plan.slow_one_in);
  return distance_ / 2 + world_.rng.up_to(slow ? plan.max_slow_delay : plan.max_delay);
}

// --- the client

void Link::send(const Message& message) {
  // Like the real client, abandons a WAIT, and sends the release over a new connection.
  if (replica_wait_) {
    last_abandoned_wait_ = world_.schedule.now();
    fail_replica_wait();
    close();
    host_.post(core::ServerLink{ServerIndex(entry_), false});
  }

  if (up_) return transmit(message);
  waiting_.push_back(message);
  if (!connecting_) connect();
}

void Link::set_limit(Duration limit) {
  if (std::exchange(timeout_, limit) <= limit) return;
  const TimePoint now = world_.schedule.now();
  connect_by_ = std::min(connect_by_, now + limit);
  if (connecting_)
    world_.schedule.at(connect_by_, [this, number = number_] { try_connect(number); });
  if (watching_) world_.schedule.at(now, [this, number = number_] { watch(number); });
}

void Link::connect() {
  connecting_ = true;
  connect_by_ = world_.schedule.now() + timeout_;
  world_.schedule.in(distance_ + world_.rng.up_to(world_.plan.max_connect_time),
                     [this, number = ++number_] { try_connect(number); });
}

void Link::try_connect(std::uint64_t number) {
  if (number != number_ || !connecting_) return;
  if (host_.runner.paused()) {
    host_.runner.when_running([this, number] { try_connect(number); });
    return;
  }
  const TimePoint free = std::max(requests_blocked_until_, replies_blocked_until_);
  if (free > world_.schedule.now()) {
    if (connect_by_ <= world_.schedule.now()) return disconnect();
    world_.schedule.at(std::min(free, connect_by_), [this, number] { try_connect(number); });
    return;
  }
  if (!server_.running()) return disconnect(true);
  connecting_ = false;
  up_ = true;
  connections_[number];
  host_.post(core::ServerLink{ServerIndex(entry_), true, host_.is_duplicate(entry_)});
  for (const Message& message : std::exchange(waiting_, {})) transmit(message);
}

void Link::abandon_connection(bool delivers) {
  const auto it = connections_.find(number_);
  if (it == connections_.end()) return;
  it->second.open = false;
  if (!delivers) it->second.requests.clear();
  if (it->second.requests.empty()) connections_.erase(it);
}

void Link::close() {
  abandon_connection(true);
  ++number_;
  up_ = connecting_ = watching_ = false;
  waiting_.clear();
  pending_.clear();
  replica_wait_.reset();
}

void Link::leave_to_parent(const std::optional<Message>& last) {
  if (up_ && last) {
    transmit(*last);
    pending_.pop_back();
  }
  abandon_connection(true);
  fail_requests(false);
}

void Link::disconnect(bool refused) {
  world_.record(host_.index, up_ ? "loses the connection to node %n" : "cannot reach node %n",
                server_.index);
  last_outage_ = world_.schedule.now();
  abandon_connection(world_.rng.one_in(2));
  fail_requests(refused);
}

void Link::fail_requests(bool refused) {
  core::Outcome outcome;
  outcome.transient = !refused;
  ++number_;
  const bool was_up = std::exchange(up_, false);
  connecting_ = watching_ = false;
  replica_wait_.reset();
  for (const Pending& pending : std::exchange(pending_, {})) {
    host_.post(core::ServerReply{ServerIndex(entry_), pending.request, outcome});
  }
  for (const Message& message : std::exchange(waiting_, {})) {
    host_.post(core::ServerReply{ServerIndex(entry_), message.request.id, outcome});
  }
  if (was_up) host_.post(core::ServerLink{ServerIndex(entry_), false});
}

void Link::transmit(const Message& message) {
  pending_.push_back({message.request.id, world_.schedule.now()});
  Connection& connection = connections_.at(number_);
  connection.last_request_at =
      std::max(connection.last_request_at, world_.schedule.now() + request_delay + delay());
  connection.requests.push_back({connection.last_request_at, message});
  world_.schedule.at(connection.last_request_at,
                     [this, number = number_] { pump_requests(number); });
  if (!std::exchange(watching_, true)) watch(number_);
}

/// Like the real client, drops the connection when its oldest request times out.
void Link::watch(std::uint64_t number) {
  if (number != number_) return;
  if (pending_.empty()) {
    watching_ = false;
    return;
  }
  const TimePoint limit = pending_.front().since + timeout_;
  if (limit > world_.schedule.now()) {
    world_.schedule.at(limit, [this, number] { watch(number); });
  } else if (host_.runner.paused()) {
    host_.runner.when_running([this, number] { watch(number); });
  } else {
    disconnect();
  }
}

void Link::deliver_reply(const Reply& reply) {
  const bool has_replica = reply.is_unreplicated || world_.plan.replica_delay > Duration();
  if (reply.confirms_write && has_replica) return wait_for_replica(reply);
  complete(reply.request, reply.outcome);
}

void Link::complete(core::RequestId request, const core::Outcome& outcome) {
  replica_wait_.reset();
  if (!pending_.empty()) pending_.pop_front();
  host_.post(core::ServerReply{ServerIndex(entry_), request, outcome});
}

/// As client::ReplicationWait, which does not continue if a release has already been sent.
void Link::wait_for_replica(const Reply& reply) {
  replica_wait_ = reply.request;
  if (pending_.size() > 1) return fail_replica_wait();

  const Plan& plan = world_.plan;
  const Duration time =
      reply.is_unreplicated ? plan.timing.node_timeout : std::max(plan.replica_delay, distance_);
  world_.schedule.in(time, [this, reply, number = number_] {
    if (number != number_ || replica_wait_ != reply.request) return;
    reply.is_unreplicated ? fail_replica_wait() : complete(reply.request, reply.outcome);
  });
}

void Link::fail_replica_wait() {
  core::Outcome outcome;
  outcome.reply_code = core::ReplyCode::failed;
  outcome.transient = true;
  complete(replica_wait_.value(), outcome);
}

// --- the network

void Link::pump() {
  std::vector<std::uint64_t> numbers;
  for (const auto& [number, connection] : connections_) numbers.push_back(number);
  for (const std::uint64_t number : numbers) {
    pump_requests(number);
    pump_replies(number);
  }
}

void Link::pump_requests(std::uint64_t number) {
  const auto it = connections_.find(number);
  if (it == connections_.end()) return;
  Connection& connection = it->second;
  const TimePoint now = world_.schedule.now();
  while (!connection.requests.empty() && connection.requests.front().at <= now) {
    const TimePoint free = std::max(requests_blocked_until_, server_.hangs_until());
    if (free > now) {
      if (!free.is_never()) world_.schedule.at(free, [this, number] { pump_requests(number); });
      return;
    }
    const Message message = std::move(connection.requests.front().message);
    connection.requests.pop_front();
    // A subscribed connection unsubscribes before any other request.
    server_.unsubscribe(message.run);
    const core::Outcome outcome = server_.execute(message);
    if (message.request.kind == core::RequestKind::release)
      record_overtaken_acquire(message, number);
    if (!connection.open) continue;
    if (message.request.kind == core::RequestKind::queue) {
      const Server::Subscriber subscriber = std::bind_front(&Link::notify, this, number);
      server_.subscribe(message.run, subscriber);
      if (!message.occurrence.empty())
        server_.subscribe_to_occurrence(message.run, message.occurrence, subscriber);
    }
    const bool confirms_write = message.request.kind != core::RequestKind::release &&
                                outcome.reply_code == core::ReplyCode::granted;
    send_back(number, {.request = message.request.id,
                       .outcome = outcome,
                       .confirms_write = confirms_write,
                       .is_unreplicated = server_.has(WriteFault::missing_replica)});
  }
  if (!connection.open && connection.requests.empty()) connections_.erase(it);
}

/// `release` has just been executed on the connection `number`.
void Link::record_overtaken_acquire(const Message& release, std::uint64_t number) {
  const auto is_its_acquire = [&release](const InFlight& other) {
    return other.message.request.kind == core::RequestKind::acquire &&
           other.message.run == release.run &&
           other.message.request.attempt == release.request.attempt;
  };
  for (const auto& [other_number, connection] : connections_) {
    if (other_number < number && std::ranges::any_of(connection.requests, is_its_acquire))
      overtaken_acquires_.emplace(release.run, release.request.attempt);
  }
}

void Link::send_back(std::uint64_t number, Reply what) {
  Connection& connection = connections_.at(number);
  connection.last_reply_at =
      std::max(connection.last_reply_at, world_.schedule.now() + server_.reply_delay + delay());
  what.at = connection.last_reply_at;
  connection.replies.push_back(std::move(what));
  world_.schedule.at(connection.last_reply_at, [this, number] { pump_replies(number); });
}

bool Link::notify(std::uint64_t number, std::uint32_t turns, std::uint32_t slot) {
  const auto it = connections_.find(number);
  if (it == connections_.end() || !it->second.open)
    return requests_blocked_until_ > world_.schedule.now();
  if (world_.plan.broken.notifications_are_lost) return true;
  send_back(number, {.notify = core::Notified{ServerIndex(entry_), turns, slot}});
  return true;
}

void Link::pump_replies(std::uint64_t number) {
  const auto it = connections_.find(number);
  if (it == connections_.end() || !it->second.open) return;
  Connection& connection = it->second;
  const TimePoint now = world_.schedule.now();
  while (!connection.replies.empty() && connection.replies.front().at <= now) {
    if (replies_blocked_until_ > now) {
      if (!replies_blocked_until_.is_never()) {
        world_.schedule.at(replies_blocked_until_, [this, number] { pump_replies(number); });
      }
      return;
    }
    const Reply reply = std::move(connection.replies.front());
    connection.replies.pop_front();
    if (reply.hang_up) return disconnect();
    reply.notify ? host_.post(*reply.notify) : deliver_reply(reply);
  }
}

void Link::reset_connection() {
  if (up_) disconnect();
}

void Link::server_crashed() {
  for (auto it = connections_.begin(); it != connections_.end();) {
    Connection& connection = it->second;
    connection.requests.clear();
    if (!connection.open) {
      it = connections_.erase(it);
      continue;
    }
    // Replies in flight may or may not arrive before the connection closes.
    if (world_.rng.one_in(2)) connection.replies.clear();
    send_back(it->first, {.hang_up = true});
    ++it;
  }
}

void Link::block(Direction direction, TimePoint until) {
  static constexpr const char* kMessages[] = {
      "cannot send to node %n", "cannot receive from node %n", "is partitioned from node %n"};
  world_.record(host_.index, kMessages[static_cast<int>(direction)], server_.index);
  if (direction != Direction::inbound)
    requests_blocked_until_ = std::max(requests_blocked_until_, until);
  if (direction != Direction::outbound)
    replies_blocked_until_ = std::max(replies_blocked_until_, until);
}

void Link::heal() {
  const TimePoint now = world_.schedule.now();
  const TimePoint blocked_until = std::max(requests_blocked_until_, replies_blocked_until_);
  last_outage_ = std::max(last_outage_, std::min(blocked_until, now));
  requests_blocked_until_ = replies_blocked_until_ = TimePoint::past();
  world_.record(host_.index, "can reach node %n again", server_.index);

  // TCP retransmits the SYN of a blocked connection attempt.
  if (blocked_until > now) try_connect(number_);
  pump();
}

TimePoint Link::last_fault() const {
  return std::max(last_outage(), server_.writes_fail_until());
}

TimePoint Link::last_outage() const {
  return std::max(
      {last_outage_, requests_blocked_until_, replies_blocked_until_, server_.last_outage()});
}

}  // namespace redlock::sim
