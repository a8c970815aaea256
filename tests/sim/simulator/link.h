// A host's connection to one server, including the network. Requests are ordered within a
// connection but not across connections. A request sent before a disconnect or process exit may
// still be executed; its reply is lost.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "core/lease.h"
#include "sim/simulator/schedule.h"
#include "sim/simulator/server.h"

namespace redlock::sim {

class Host;
class World;

enum class Direction { outbound, inbound, both };

class Link {
 public:
  /// `entry` is the position of `server` in the host's server list.
  Link(World& world, Host& host, std::size_t entry, Server& server);

  void send(const Message& message);
  /// As client::LeaseClient::set_timeouts().
  void set_limit(Duration limit);
  /// Models process exit: the kernel still delivers the requests already sent.
  void close();
  /// Models a fork: the parent sends `last` on the connection and exits, and this host reconnects.
  void leave_to_parent(const std::optional<Message>& last);
  /// Resets the connection and notifies the runner.
  void reset_connection();
  /// Holds back traffic in one or both directions until `until`, or until heal() if never().
  void block(Direction direction, TimePoint until);
  void heal();
  void server_crashed();
  /// Notifies the subscriber on connection `number`. False if the server has seen it disconnect.
  bool notify(std::uint64_t number, std::uint32_t turns, std::uint32_t slot);
  /// Delivers the messages that are due and no longer blocked.
  void pump();

  bool up() const { return up_; }
  std::size_t server() const { return server_.index; }
  /// The end of the last fault on this link or its server; in the future during a fault.
  TimePoint last_fault() const;
  /// The same without write faults, during which the server still replies.
  TimePoint last_outage() const;
  /// When the client last closed the connection to end a WAIT; past() if it never has.
  TimePoint last_abandoned_wait() const { return last_abandoned_wait_; }
  /// Whether the release of `key` was executed while its acquire was still in flight on an earlier
  /// connection.
  bool was_released_before_set(const Key& key) const {
    return overtaken_acquires_.contains({key.run, key.attempt});
  }

  /// Added to the latency of each request that is sent from now on.
  Duration request_delay;

 private:
  struct Reply {
    TimePoint at = {};
    core::RequestId request = {};
    core::Outcome outcome = {};
    bool hang_up = false;
    std::optional<core::Notified> notify = {};
    bool confirms_write = false;   ///< --wait-replicas applies to it
    bool is_unreplicated = false;  ///< a missing replica does not get that write
  };
  struct InFlight {
    TimePoint at;
    Message message;
  };
  struct Connection {
    std::deque<InFlight> requests;
    std::deque<Reply> replies;
    TimePoint last_request_at = TimePoint::past();
    TimePoint last_reply_at = TimePoint::past();
    bool open = true;  ///< the client has not closed it
  };
  struct Pending {
    core::RequestId request;
    TimePoint since;
  };

  void connect();
  void try_connect(std::uint64_t number);
  /// Drops the connection and fails all its requests.
  void disconnect(bool refused = false);
  void fail_requests(bool refused);
  void abandon_connection(bool delivers);
  void transmit(const Message& message);
  void pump_requests(std::uint64_t number);
  void record_overtaken_acquire(const Message& release, std::uint64_t number);
  void pump_replies(std::uint64_t number);
  void deliver_reply(const Reply& reply);
  void complete(core::RequestId request, const core::Outcome& outcome);
  void wait_for_replica(const Reply& reply);
  void fail_replica_wait();
  void send_back(std::uint64_t number, Reply what);
  void watch(std::uint64_t number);
  Duration delay() const;

  World& world_;
  Host& host_;
  const std::size_t entry_;
  Server& server_;
  Duration distance_;         ///< added to each round trip
  std::uint64_t number_ = 0;  ///< identifies the current connection or connection attempt
  Duration timeout_;
  TimePoint connect_by_;
  bool up_ = false;
  bool connecting_ = false;
  bool watching_ = false;
  std::map<std::uint64_t, Connection> connections_;
  std::vector<Message> waiting_;  ///< queued until connected
  std::deque<Pending> pending_;   ///< requests awaiting a reply, oldest first
  /// The first of `pending_`, if it has been executed and the client is waiting for the replica.
  std::optional<core::RequestId> replica_wait_;
  TimePoint requests_blocked_until_ = TimePoint::past();
  TimePoint replies_blocked_until_ = TimePoint::past();
  TimePoint last_outage_ = TimePoint::past();
  TimePoint last_abandoned_wait_ = TimePoint::past();
  std::set<std::pair<std::uint64_t, core::Attempt>> overtaken_acquires_;  ///< by run and attempt
};

}  // namespace redlock::sim
