// A simulated Redis server: the scripts in src/store/lua, key expiry on its own clock, crashes and
// restarts. e2e/servers/lua_vs_simulator_test.cpp compares it with the real scripts.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "core/requests.h"
#include "sim/simulator/occurrence_record.h"
#include "sim/simulator/plan.h"
#include "sim/simulator/run_history.h"
#include "sim/simulator/schedule.h"

namespace redlock::sim {

class World;

/// A request in transit, with the values that the real client adds to the command.
struct Message {
  core::Request request;
  std::uint64_t run = 0;
  TimePoint sent;           ///< true time
  std::uint64_t floor = 0;  ///< minimum fencing token: the host's wall clock (ms) at attempt start
  std::string occurrence = {};       ///< the ID; empty if the run has none
  std::optional<Duration> ttl = {};  ///< if not that of the plan
  bool keeps_history = true;
};

/// The run's core::KeyHolder::id and core::Start::run. No name is a prefix of another.
inline std::string run_name(std::uint64_t run) {
  return "run(" + std::to_string(run) + ")";
}

struct Key {
  std::uint64_t run = 0;
  core::Attempt attempt;  ///< 0 for a reservation
  TimePoint expires;      ///< on the server's clock
  TimePoint sent;         ///< latest true send time of the requests that set or renewed it
  bool finished = false;  ///< the job has ended and the lock is retained
  bool revived = false;   ///< a snapshot has restored the key after it was deleted or replaced
};

/// Key::run for a client other than redlock-run.
inline constexpr std::uint64_t kForeignClient = 0;
/// Key::run for the copy of a pause.
inline constexpr std::uint64_t kPause = UINT64_MAX;

/// The state of a server's data after a restart.
enum class Memory {
  kept,
  lost,
  stale,  ///< the last snapshot
};

/// Why a server that answers reads cannot grant a lock.
enum class WriteFault {
  out_of_memory,    ///< OOM: no new key or queue entry, but renewals and releases work
  rejected,         ///< NOREPLICAS: no write at all
  missing_replica,  ///< writes are executed, but --wait-replicas times out; Link models that
};

class Server {
 public:
  /// Receives a notification. Returns false if the server knows that the subscriber is gone.
  using Subscriber = std::function<bool(std::uint32_t turns, std::uint32_t slot)>;
  /// Pairs of score and run.
  using WaitQueue = std::set<std::pair<std::uint64_t, std::uint64_t>>;

  Server(World& world, std::size_t index, Clock clock);

  core::Outcome execute(const Message& message);

  /// Null if the slot's key is missing or has expired.
  const Key* key(std::uint32_t slot = 0);
  bool holds(std::uint64_t run, core::Attempt attempt);
  std::uint64_t fencing_counter(std::uint32_t slot) const { return data_.slots[slot].counter; }
  /// Empty if the queue has expired.
  WaitQueue& waiters();
  void subscribe(std::uint64_t run, Subscriber subscriber) {
    subscribers_[run] = std::move(subscriber);
  }
  void subscribe_to_occurrence(std::uint64_t run, const std::string& id, Subscriber subscriber) {
    occurrence_subscribers_[run] = {id, std::move(subscriber)};
  }
  void unsubscribe(std::uint64_t run) {
    subscribers_.erase(run);
    occurrence_subscribers_.erase(run);
  }
  /// Empty if the record has expired.
  OccurrenceRecord& record() { return data_.record; }
  RunHistory& history() { return data_.history; }
  /// See OccurrenceRecord::add_notice().
  std::string add_notice(const Notice& notice, const std::string& id);
  TimePoint local() const;

  /// --pause and --resume. `duration` may be infinite.
  void pause_job(Duration duration);
  void resume_job();
  /// Null if the pause key is missing or has expired.
  const Key* pause_key();
  /// The end of the latest pause in true time; past() if there was none.
  TimePoint paused_until() const;

  /// Drops all connections and refuses new ones until start().
  void crash(Memory memory);
  void start();
  bool running() const { return running_; }
  /// Suspends execution, like SIGSTOP, until `until` or resume().
  void hang(TimePoint until);
  void resume();
  TimePoint hangs_until() const { return hangs_until_; }
  /// Replaces any current write fault by `fault`, which lasts until `until` or accept_writes().
  void fail_writes(WriteFault fault, TimePoint until);
  void accept_writes();
  bool has(WriteFault fault) const;
  /// The end of the last write fault; past() if there was none.
  TimePoint writes_fail_until() const { return writes_fail_until_; }
  /// Writes a snapshot.
  void save() { snapshot_ = data_; }
  /// Sets the key of `slot` as a client other than redlock-run would.
  void set_foreign_key(Duration ttl, std::uint32_t slot = 0);
  /// Deletes one key, without a restart.
  void evict_key(std::uint32_t slot);
  void set_ppm(std::int64_t ppm) { clock_.ppm = ppm; }
  /// The end of the last crash or hang; never() while the server is down.
  TimePoint last_outage() const;
  /// As reported by INFO.
  std::int64_t uptime_seconds() const;

  const std::size_t index;
  /// In addition to the delay of the network.
  Duration reply_delay;

 private:
  struct Slot {
    std::optional<Key> key;
    std::uint64_t counter = 0;
  };
  struct State {
    std::array<Slot, kMaxSlots> slots;
    WaitQueue waiters;
    TimePoint waiters_expire;
    OccurrenceRecord record;
    RunHistory history;
    std::optional<Key> pause;
  };

  /// `finished`: the occurrence may not be started again.
  core::Outcome acquire(const Message& message, bool finished = false);
  core::Outcome acquire_once(const Message& message);
  void record_start(const Message& message);
  void load_snapshot();
  void notify_occurrence(const std::string& id);
  core::Outcome renew(const Message& message);
  core::Outcome release(const Message& message);
  core::Outcome queue(const Message& message);
  void dequeue(std::uint64_t run);
  bool notify(std::uint64_t run, std::uint32_t turns, std::uint32_t slot);
  void notify_waiters(bool reserve, std::uint32_t slot);
  std::uint32_t slot_of(const Message& message) const;
  /// Like key(), but ignores a reservation for `run`.
  const Key* blocking_key(std::uint64_t run, std::uint32_t slot);
  /// Whether the key's value equals the request's token. A finished key has a different value.
  bool matches_token(const Message& message);
  core::Outcome held_with_slots(std::uint32_t slot);
  core::Outcome held_by_pause();
  bool refuses_new_keys() const;
  core::Outcome write_error() const;
  void end_pause();
  std::optional<core::PastRun> previous_run(const Message& message) const;
  void record_release(const Message& message);
  static core::LockValue::Kind kind_of(const Key& key);
  core::Outcome held_by(const Key& key, core::ReplyCode reply_code = core::ReplyCode::held) const;
  void set_key(const Message& message);
  void drop_key(std::uint64_t by, std::uint32_t slot);

  World& world_;
  Clock clock_;
  State data_;
  State snapshot_;
  std::map<std::uint64_t, Subscriber> subscribers_;  ///< by run
  /// The occurrence ID and the subscriber, by run.
  std::map<std::uint64_t, std::pair<std::string, Subscriber>> occurrence_subscribers_;
  bool running_ = true;
  std::uint64_t starts_ = 0;
  std::int64_t started_at_ = 0;  ///< in seconds, on the server's clock
  TimePoint hangs_until_ = TimePoint::past();
  TimePoint pause_ended_ = TimePoint::past();  ///< of a pause that is no longer stored
  TimePoint last_outage_ = TimePoint::past();
  WriteFault write_fault_ = WriteFault::out_of_memory;
  TimePoint writes_fail_until_ = TimePoint::past();
};

}  // namespace redlock::sim
