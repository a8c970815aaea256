// One state of the model: two clients, up to three servers and the messages in flight. States are
// compared bytewise, so they contain no padding and no absolute times.
#pragma once

#include <array>
#include <cstdint>
#include <type_traits>

#include "model/lease_cache.h"
#include "model/record.h"

namespace redlock::model {

inline constexpr std::int32_t kMaxAge = 1'500'000'000;

enum class Stage : std::uint8_t {
  none,     ///< no message
  waiting,  ///< for a connection
  wire,     ///< in flight to the server
  reply,    ///< executed; the reply is in flight
};

/// core::RequestKind in one byte; `record` is a release that leaves the key unchanged.
enum class Operation : std::uint8_t { acquire, heal, renew, release, record };

/// A request or, once executed, its reply.
struct Message {
  Stage stage = Stage::none;
  Operation kind = Operation::acquire;
  std::uint8_t attempt = 0;
  std::uint8_t fence = 0;
  std::uint8_t reply_code = 0;
  std::uint8_t number = 0;
  std::uint8_t raised = 0;
  std::uint8_t holder = 0;
  std::int32_t remaining = 0;
  std::uint8_t delayed = 0;  ///< time has passed since it was sent
  RecordRequest occurrence = {};
  Record starts = {};  ///< the reply, if the request reads the record
};

/// One client's connection to one server: first in, first out.
struct Link {
  std::uint8_t up = 1;
  /// The server has restarted and the client has not noticed. Requests are lost, but replies
  /// already in flight still arrive.
  std::uint8_t dead = 0;
  std::uint8_t voted = 0;  ///< see World::count_vote()
  std::uint8_t unused = 0;
  std::array<Message, 2> messages{};
  /// Age of the last request that confirmed the key here, and of the last that found it missing.
  std::int32_t confirmed = kMaxAge;
  std::int32_t missing = kMaxAge;
};

/// A request that outlived its connection or process. The server may or may not execute it.
struct Orphan {
  std::uint8_t present = 0;  ///< 1: in flight; 2: also delayed
  std::uint8_t client = 0;
  std::uint8_t run = 0;
  std::uint8_t connection = 0;  ///< orphans of one connection stay ordered
  std::uint8_t floor = 0;
  Operation kind = Operation::acquire;
  std::uint8_t attempt = 0;
  std::uint8_t fence = 0;
  RecordRequest occurrence = {};
};

inline constexpr std::size_t kMaxOrphans = 6;

struct Server {
  std::uint8_t owner = 0;  ///< 0: no key; else client + 1
  std::uint8_t run = 0;
  std::uint8_t attempt = 0;
  std::uint8_t counter = 0;
  std::int32_t remaining = 0;
  std::int32_t until_min_uptime = 0;  ///< time until the server reaches minimum uptime
  std::array<Orphan, kMaxOrphans> orphans{};
  /// The runs in the order in which their keys were set, and a bit mask of those whose fencing
  /// quorum included this server. See tag_of().
  std::array<std::uint8_t, kTags> order{};
  std::uint8_t counted = 0;
  /// Has performed an action that no client has observed yet; see World::actions().
  std::uint8_t dirty = 0;
  Record record{};
};

/// One server with its connections.
struct Site {
  std::array<std::uint32_t, kClients> views{};  ///< each client's view; see LeaseSummary::views
  std::array<Link, kClients> links{};
  Server server;
};

/// COMMAND is modelled only with an occurrence. It is `kept` if it has survived --max-run.
enum class Job : std::uint8_t { none, granted, running, kept };

struct Client {
  LeaseId lease = 0;     ///< 0: no process
  std::int32_t age = 0;  ///< since the lease's last step
  std::uint8_t run = 0;
  std::uint8_t floor = 0;
  std::uint8_t must_exceed = 0;  ///< the largest fencing token granted before this attempt began
  std::uint8_t paused = 0;
  Job job = Job::none;
  std::uint8_t after_success = 0;  ///< History::recorded when this attempt began
  std::uint8_t other_running = 0;  ///< the other client's COMMAND has been running since then
  std::uint8_t unused = 0;
};

/// What has actually happened to the occurrence. Only the properties read it.
struct History {
  std::uint8_t won = 0;  ///< the runs that have won a vote: a bit mask by tag, like the next two
  std::uint8_t started = 0;
  std::uint8_t succeeded = 0;
  std::uint8_t recorded = 0;           ///< a quorum has stored a success at some time
  std::uint8_t recorded_in_lease = 0;  ///< and did so within `lease_left`
  std::uint8_t unused[3] = {};
  std::int32_t lease_left = 0;  ///< with clocks: remaining validity of the successful run, in ns
};

struct State {
  std::array<Client, kClients> clients{};
  std::array<Site, kNodes> sites{};
  std::uint32_t granted = 0;  ///< bit set of the granted fencing tokens
  /// The fencing token of each run, by tag; only with Rules::track_order.
  std::array<std::uint8_t, kTags> numbers{};
  std::uint8_t disconnects = 0;  ///< remaining fault budget, like the next three
  std::uint8_t restarts = 0;
  std::uint8_t pauses = 0;
  std::uint8_t crashes = 0;
  std::uint8_t faulted = 0;  ///< after a fault, keys may remain until they expire
  std::uint8_t delays = 0;
  std::uint8_t declines = 0;
  std::uint8_t unused = 0;
  History history;
};

static_assert(std::has_unique_object_representations_v<State>, "compared byte by byte");

struct Action {
  enum Kind : std::uint8_t {
    begin,           ///< arg: the minimum fencing token, from the client's clock
    serve,           ///< the server executes the next request of a client
    reply,           ///< the client gets the next reply of a server
    serve_orphan,    ///< arg: index of the orphan
    tick,            ///< a client's wakeup
    release,         ///< a client receives Release; arg: an Exit
    start,           ///< COMMAND starts
    decline,         ///< the guard declines to start COMMAND
    fork_keeper,     ///< the runner sends its result and exits, and the keeper continues the lease
    crash,           ///< a client's process is killed
    disconnect,      ///< the connection is lost
    connect,         ///< a pending connection is established
    fail_connect,    ///< a pending connection fails
    detect_restart,  ///< the client notices that the server has restarted
    restart,         ///< the server loses all data
    expire,          ///< the key expires now, regardless of its TTL
    advance_time,    ///< time advances to the next deadline
    pause,           ///< the client's process is paused
    resume,
  };
  Kind kind = advance_time;
  std::uint8_t client = 0;
  std::uint8_t node = 0;
  std::uint8_t arg = 0;
};

}  // namespace redlock::model
