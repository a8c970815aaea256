// Parameters of a model: its bounds, the properties to check, and deliberately injected bugs.
#pragma once

#include <cstdint>
#include <vector>

#include "core/lease.h"

namespace redlock::model {

/// Bit flags.
enum Property : std::uint32_t {
  fence_unique = 1U << 0,    ///< no fencing token is granted twice
  fence_grows = 1U << 1,     ///< a token exceeds all that were granted before its attempt began
  fence_order = 1U << 2,     ///< on every shared server, key order matches token order
  fence_by_grant = 1U << 3,  ///< with clocks: tokens increase in grant order
  exclusion = 1U << 4,       ///< two clients never consider their leases valid at once
  lease_backed = 1U << 5,    ///< a valid lease has a quorum of keys or just-restarted servers
  foreign_key = 1U << 6,     ///< no request changes another holder's key
  heal_confirmed = 1U << 7,  ///< a key is restored only after a quorum of others confirmed it
  no_key_left = 1U << 8,     ///< after clean exits; also, Released::everywhere is accurate
  one_in_flight = 1U << 9,   ///< at most one request and one release pending per server
  no_deadlock = 1U << 10,    ///< some action is enabled, and every wakeup makes progress
  all_can_end = 1U << 11,    ///< from every state, all clients terminate after Release

  // Occurrences.
  /// Once a quorum has stored a success, no later attempt starts COMMAND. With clocks, neither does
  /// an earlier attempt, if the success was stored before its lease ended.
  success_final = 1U << 12,
  starts_limited = 1U << 13,      ///< COMMAND starts at most LeaseConfig::max_starts times
  done_accurate = 1U << 14,       ///< already_done implies that COMMAND has succeeded
  exhausted_accurate = 1U << 15,  ///< exhausted implies enough starts, and none with a valid lease
  recorded_accurate = 1U << 16,   ///< Released::recorded implies that a quorum stored the result
  lost_vote_ignored = 1U << 17,   ///< no server ever counts a run that has not won a vote
  no_start_left = 1U << 18,       ///< after clean exits, only runs that started COMMAND count
  wait_limited = 1U << 19,        ///< no attempt begins after Rules::next_time

  every_property = (1U << 20) - 1,
  occurrence_properties = every_property & ~(success_final - 1),

  /// With clocks: no vote is split before a pending reply is overdue. This is false by design; its
  /// counterexample shows that a search includes the shortened wait for a silent server.
  awaits_every_vote = 1U << 20,
};

/// Injected bugs. Each violates a property, which the search must detect.
enum class Mutant {
  none,
  renew_recreates,       ///< a renewal recreates a missing key: a SET without confirmations
  raise_ignored,         ///< counters are never raised: "INCR and take the maximum"
  release_any,           ///< a release does not compare the token
  private_server,        ///< one list entry is a different server per client: N/2 is a quorum
  early_expiry,          ///< keys expire earlier than the drift allows
  ignores_min_uptime,    ///< a server votes immediately after losing its data
  record_unread,         ///< an acquire treats the record as empty
  record_after_release,  ///< a separate request records the result after the release
  start_ignored,         ///< only the end of a start is recorded
  cancel_ignored,        ///< a cancellation is not recorded
  last_write_wins,       ///< a late request overwrites a newer entry of its run
  failure_as_success,    ///< every result is recorded as a success
  vote_records_start,    ///< each of several servers records a start when it votes
  result_needs_key,      ///< a release records nothing once the key is lost
};

/// Without clocks: how far a client's local time may advance during an attempt.
enum class TimeAdvance {
  none,        ///< not at all: every reply is awaited
  stragglers,  ///< to the end of the wait for stragglers
  any,         ///< also to reply timeouts
};

struct Rules {
  core::LeaseConfig lease;  ///< `nodes` is 1 or kNodes
  /// If set, clients and servers share one clock. Otherwise a client may advance to its next
  /// wakeup, and a key may expire, at any moment.
  bool timed = false;
  std::uint8_t runs = 1;  ///< per client, sequential
  std::uint8_t total_runs = 2 * 2;
  std::uint8_t attempts = 1;  ///< per run
  std::uint8_t rounds = 0;    ///< renewal rounds per run
  /// Maximum number of delayed messages; all others arrive instantly, in any order.
  std::uint8_t delays = 0;
  std::uint8_t disconnects = 0;
  std::uint8_t restarts = 0;
  std::uint8_t pauses = 0;
  std::uint8_t crashes = 0;
  /// With an occurrence: grants after which COMMAND is declined or cannot be executed.
  std::uint8_t declines = 0;
  /// With an occurrence: COMMAND may also exit with 0 after a stop, which is not a success.
  bool stops = false;
  /// With an occurrence: COMMAND may survive --max-run, so that a keeper takes over.
  bool survivors = false;
  /// If positive, the runs have a schedule, whose next time is this long after their start. They
  /// may then also begin shortly before a key expires.
  Duration next_time = {};
  /// A run begins only after the previous one has ended, whose requests may still be in flight.
  bool sequential = false;
  std::vector<std::uint8_t> floors = {0};
  /// Release may also arrive while a client is waiting for the lock.
  bool releases_early = false;
  TimeAdvance time_advance = TimeAdvance::stragglers;
  bool track_order = false;  ///< required for fence_order
  std::uint32_t properties = every_property;
  Mutant mutant = Mutant::none;
  /// The constant that core::Random returns for every lease.
  std::uint64_t random_bits = 0;
};

}  // namespace redlock::model
