// The configuration of a simulation: topology and allowed faults. The seed determines the rest.
//
// Unless noted below, every check applies to all generated plans, which satisfy these assumptions:
// - Clock rates differ by less than the drift allowance (max_drift_ppm). Offsets are arbitrary.
// - SIGKILL takes effect within the kill margin (max_kill_time), except on an unkillable child.
// - At least one of runner and guard is alive and not paused.
// - Data loss on servers is limited in one of two ways.
//
// DataLoss::any requires min_uptime >= ttl. Any or all servers may restart empty or from an old
// snapshot at any time, because a job that relies on a lost key is dead before they vote again.
//
// DataLoss::limited needs no min_uptime. A server may lose a key only while N - Q + 1 others hold
// it from a request sent no earlier; these block every other quorum until the lease has expired.
// "At most a minority per TTL" would not suffice: one loss breaks a lease held on exactly Q
// servers.
//
// Fencing: while no server loses its counter, tokens increase regardless of wall clock skew. After
// such a loss, only the wall clock floor orders them, so an increase is required only without skew
// and for an attempt that starts over 100 ms after the previous job did. (Each attempt increments
// the counter, which can therefore run slightly ahead of the clock.)
//
// False loss is checked only with FaultScope::minority and FaultScope::rolling, where a majority of
// servers always retains its data and replies in time, and no process is paused or killed.
//
// With --on-error run, the check for a false outage assumes that the wait allows for one attempt,
// and that the runner is not paused; see that option in redlock-run(1). With --wait-replicas, it
// also assumes that no server has failed. A rollback ends a pending WAIT with an error, which then
// counts towards an outage together with the failed server. The check has one exception:
// - Early loss. With two servers down, one refusal can lose a vote before the distant servers have
//   replied, which looks like an outage. The job may start if the wait then ends before another
//   attempt is complete, and a key that was reported meanwhile has expired.
//
// The check for a missed run requires a job to start, with one exception:
// - Failed winner. While the run was trying, another one got the lock but could not execute its
//   COMMAND. The run must still have kept trying into the last 3 s of its connect timeout.
//
// The check for a missed fallback requires one of the contenders for a free lock to start the job.
// It assumes that all of them have --on-error run and begin well before --max-delay, and that the
// remaining servers have their replicas. Otherwise runs that cannot start the job keep taking those
// servers. It also assumes that the failed majority has answered no contender, because a lost
// server's report of a holder counts until its TTL. It excuses a miss if one of these applies to a
// contender when it gives up, or reaches the fallback of --max-delay:
// - Past fallback. It is blocked by a run that has continued beyond its own fallback.
// - Mixed replies. One of its last two attempts has got a grant, but has also seen another run's
//   key: on a second remaining server, or in the reply to its release.
// - Late grant. It has seen another run's key, and its last attempt has ended before a remaining
//   server has replied.
//
// The check for a false "held" limits the confirmation's age at the exit, with one exception:
// - Unrecorded start. A run with an occurrence and a quorum of keys may exceed its wait in order to
//   record its start. If that fails, the age at the end of the wait counts.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "base/time.h"
#include "core/occurrence.h"
#include "core/timing_limits.h"
#include "core/verdict.h"

namespace redlock::sim {

inline constexpr std::uint32_t kMaxSlots = 3;

enum class DataLoss {
  none,     ///< servers retain their data across restarts
  limited,  ///< see above
  any,      ///< unrestricted
};

enum class FaultScope {
  all,       ///< faults may affect anything
  minority,  ///< faults affect only a fixed minority of servers and their links
  rolling,   ///< faults affect one minority at a time, with time to heal in between
};

/// Injected defects, used to verify that the checks detect them.
struct Defects {
  // Server defects.
  bool release_ignores_token = false;
  bool renew_ignores_token = false;
  bool renew_recreates = false;     ///< a missing key is set again by a renewal
  bool acquire_overwrites = false;  ///< SET without NX
  bool raise_is_ignored = false;    ///< but reported as done: "INCR and take the maximum"
  bool counter_not_incremented = false;
  bool rejects_but_sets = false;  ///< a SET that is executed after its failure was reported
  bool keys_never_expire = false;
  bool registrations_are_lost = false;  ///< queue requests are acknowledged but not stored
  bool notifications_are_lost = false;  ///< but counted as delivered
  std::optional<core::Start::State> dropped_starts = {};  ///< acknowledged but not stored
  std::optional<core::Start::State> hidden_starts = {};   ///< stored but not reported
  std::optional<core::Start::State> running_stored_as = {};
  bool finished_is_ignored = false;     ///< the key is granted regardless of the record
  bool start_limit_is_ignored = false;  ///< the key is granted for an exhausted occurrence
  bool slot_ttls_are_mixed = false;     ///< a refusal has only the TTL of the first slot to expire
  bool history_is_hidden = false;       ///< no reply has a previous run
  bool notices_are_lost = false;        ///< every run is selected as the reporter
  bool notices_name_nobody = false;
  // Host defects.
  bool gives_up_early = false;                ///< after 100 ms
  std::optional<Duration> expiry_limit = {};  ///< replaces Command::next_time
  bool ignores_on_error = false;
  std::optional<core::Ending> unavailable_reported_as = {};
  bool guard_ignores_deadlines = false;
  bool starts_before_granted = false;
  bool timers_fire_at_once = false;
  bool requests_stay_pending = false;  ///< answered requests are counted as unanswered
  bool fast_host_clocks = false;       ///< by a factor of six
  bool job_reported_exited = false;    ///< as soon as it is signalled
  bool release_omits_result = false;   ///< as if no job had run
  bool stops_count_as_success = false;
  bool pending_signals_are_missed = false;  ///< by the guard, when the job ends
  bool stops_are_not_recorded = false;
  bool keeper_exits = false;  ///< together with the original runner
};

struct Plan {
  std::uint64_t seed = 1;
  std::size_t servers = 1;
  std::size_t hosts = 3;
  /// The number of concurrent holders, at most kMaxSlots.
  std::uint32_t slots = 1;
  core::Timing timing = core::Timing::for_ttl(Duration::seconds(1));
  Duration min_uptime;
  /// As in core::SupervisionConfig. Do not combine with an unlimited wait: the liveness check would
  /// treat the retained lock as free.
  Duration min_hold;
  Duration once_per;
  /// The --attempts (0: no limit) of each occurrence that random commands choose from.
  std::vector<std::uint32_t> occurrences;
  /// Which servers each host lists; empty: all of them.
  std::vector<std::vector<std::size_t>> views;

  // One-way latency is up to max_delay, or up to max_slow_delay for one message in slow_one_in (0:
  // none).
  Duration max_delay = Duration::milliseconds(5);
  std::int64_t slow_one_in = 0;
  Duration max_slow_delay = Duration::milliseconds(400);
  Duration max_connect_time = Duration::milliseconds(20);
  /// Host i and server i share a site. Between sites this is added to each round trip.
  Duration site_round_trip;
  /// Each link has a fixed random distance of up to this, which is added to each round trip too.
  Duration max_distance;
  /// With --wait-replicas, how long the healthy replicas take to acknowledge a write. If not zero,
  /// it must be between the client's first WAIT of 50 ms and the node timeout.
  Duration replica_delay;

  // Clock drift of hosts and servers, and wall clock skew between hosts.
  std::int64_t max_drift_ppm = 4'000;
  Duration max_wall_skew;
  /// How late timers fire, in the runner and in the guard.
  Duration max_runner_latency = Duration::milliseconds(2);
  Duration max_guard_latency = Duration::milliseconds(10);
  /// The maximum time for SIGKILL to take effect. Together with timer latency it must fit in half
  /// the kill margin; the other half is reserved for killing an unresponsive guard.
  Duration max_kill_time = Duration::milliseconds(12);

  // Faults are injected only during this initial period.
  Duration fault_period;
  /// The maximum time that a shell suspends a job; infinite means until a scenario resumes it.
  Duration max_suspension = Duration::seconds(3);
  int runs_each = 3;
  /// Short jobs follow each other closely, with a short wait or none, and with --on-error run.
  bool busy = false;
  /// This many servers, the last ones, become silent or go down for the rest of the fault period.
  std::size_t failed_servers = 0;
  /// Instead, they are silent, down or full from the beginning. All hosts then start the same
  /// command within a second, with --on-error run.
  bool starts_in_outage = false;
  FaultScope fault_scope = FaultScope::all;
  DataLoss data_loss = DataLoss::none;
  bool crashes = false;     ///< servers crash and restart
  bool hangs = false;       ///< servers are paused (SIGSTOP)
  bool resets = false;      ///< connections are reset
  bool partitions = false;  ///< links are blocked in one or both directions
  bool pauses = false;      ///< runners and guards are paused or suspended
  bool deaths = false;      ///< runners and guards are killed
  bool signals = false;     ///< runners receive SIGTERM
  /// They also receive HUP, and signals to their group. Jobs may handle TERM, and may have a child.
  bool stops = false;
  bool clock_jumps = false;     ///< wall clocks jump
  bool wait_timeouts = false;   ///< some runs have a wait timeout or do not wait
  bool max_run = false;         ///< some runs use --max-run
  bool job_pauses = false;      ///< --pause and --resume, which may miss servers
  bool late_runs = false;       ///< some runs use --max-delay
  bool outage_limits = false;   ///< most runs wait for their servers
  bool scheduled_runs = false;  ///< most runs wait for the lease of a dead holder
  bool write_faults = false;    ///< servers reply, but cannot grant the lock; see WriteFault

  Defects broken;
};

/// Derives the topology, TTL and faults from `seed`.
Plan plan_from_seed(std::uint64_t seed);
/// The same with occurrences. A quarter of these plans have no faults.
Plan occurrence_plan_from_seed(std::uint64_t seed);
/// The same with --pause, and with so many occurrences that a single failure often decides one.
Plan reporting_plan_from_seed(std::uint64_t seed);
/// The same with frequent signals and --max-run, for jobs that do not end cleanly.
Plan stop_plan_from_seed(std::uint64_t seed);
/// The same with --max-delay.
Plan late_plan_from_seed(std::uint64_t seed);
/// The same with runs that wait for their servers.
Plan outage_plan_from_seed(std::uint64_t seed);
/// The same on one server, with a TTL of up to 30 renewal intervals, as with --ttl auto.
Plan long_lease_plan_from_seed(std::uint64_t seed);
/// Runs with --schedule that meet dead holders. In half of these plans, that is the only fault.
Plan dead_holder_plan_from_seed(std::uint64_t seed);
/// A plan with write faults that can outlast the retries of a run, and with slots or occurrences.
Plan write_fault_plan_from_seed(std::uint64_t seed);
/// A busy fleet with slots, cooldowns, replicas and uneven latency. No server or link has a fault.
Plan healthy_plan_from_seed(std::uint64_t seed);
/// The same without replicas, on three or five servers of which a minority fails. Half of these
/// plans have occurrences.
Plan failed_minority_plan_from_seed(std::uint64_t seed);
/// Hosts that start together with the default timing, after a majority of three or five servers has
/// failed. Half of these plans have an occurrence, and a quarter have slots.
Plan failed_majority_plan_from_seed(std::uint64_t seed);

}  // namespace redlock::sim
