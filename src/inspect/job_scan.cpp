#include "inspect/job_scan.h"

#include <fnmatch.h>

#include <algorithm>
#include <optional>

#include "base/text.h"
#include "os/clock.h"
#include "redis/errors.h"
#include "store/history.h"
#include "store/keys.h"

namespace redlock::inspect {
namespace {

/// Limits the memory for results. An entry takes three copies of its key and a fixed overhead.
constexpr std::size_t kMaxResultBytes = 256'000'000;
constexpr std::size_t kEntryOverhead = 80;
constexpr std::int64_t kClockToleranceMs = 5000;

/// Matches the keys that start with HEAD or {HEAD, and a few others. HEAD is the prefix and the
/// literal start of the glob. Two patterns would take two passes, and a leading * slows each call.
std::string scan_pattern(const config::Config& config) {
  const std::string& glob = config.inspect.glob;
  const std::string head = config.lock.prefix + glob.substr(0, glob.find_first_of("*?[\\"));
  std::string pattern;
  char previous = '{';
  // In {KEY}#N, a brace precedes the '#'. Some servers match UTF-8 characters instead of bytes.
  for (const char c : head.substr(0, head.find('#'))) {
    if (static_cast<unsigned char>(c) >= 0x80) break;
    const bool is_range = previous == '-' || c == '-';
    pattern += is_range ? "?" : "[" + store::escape_pattern(std::string{previous, c}) + "]";
    previous = c;
  }
  // Every job has a fencing counter.
  return pattern + (config.action == config::Action::list ? "*" : "*:fence");
}

}  // namespace

JobScan::JobScan(const config::Config& config, Progress* progress, std::size_t index)
    : KeyScan(scan_pattern(config), config.action == config::Action::list ? "--list" : "--history",
              config.servers.urls[index].kind == redis::Url::Kind::cluster, *progress),
      config_(config),
      started_ms_(os::wall_ms()) {}

bool JobScan::matches(const LockKey& lock) const {
  const std::optional<std::string> name = store::name_of(lock.get(), config_.lock.prefix);
  return name && ::fnmatch(config_.inspect.glob.c_str(), name->c_str(), 0) == 0;
}

void JobScan::on_key(const std::string& key) {
  if (config_.action == config::Action::list) return on_list_key(key);
  const std::optional<LockKey> lock = store::lock_of_auxiliary_key(key);
  if (!lock) return;
  const auto slot = store::split_slot(*lock);
  if (!matches(*lock) && !(slot && matches(slot->first))) return;
  if (key != store::fence_key(*lock)) return add(*lock);
  send({"GET", key}, [this, lock](const redis::Reply& reply) { on_counter(*lock, reply); });
  add_if_exists(*lock, lock->get());
}

void JobScan::on_list_key(const std::string& key) {
  const LockKey lock = store::lock_of_auxiliary_key(key).value_or(LockKey(key));
  if (!matches(lock)) return;
  // Without a prefix every key matches, so one without an expiry counts only if it has a counter.
  const bool has_prefix = !config_.lock.prefix.empty();
  if (key == lock.get()) return has_prefix ? add(lock) : add_if_exists(lock, key, /*min_pttl=*/0);
  if (key == store::pause_key(lock)) return add(lock);
  if (!has_prefix && key == store::fence_key(lock)) add_if_exists(lock, lock.get());
}

/// After an error the lock is added too, so that reading it either succeeds or reports the error.
void JobScan::add_if_exists(const LockKey& lock, const std::string& key, std::int64_t min_pttl) {
  send({"PTTL", key}, [this, lock, min_pttl](const redis::Reply& reply) {
    if (reply.kind != redis::Reply::Kind::integer || reply.integer >= min_pttl) add(lock);
  });
}

/// A counter is also the time of the last run, in ms since the epoch.
void JobScan::on_counter(const LockKey& lock, const redis::Reply& reply) {
  const auto counter = parse_integer<std::int64_t>(reply.text);
  if (!counter) return add(lock);
  if (*counter < started_ms_ - store::kHistoryTtl.ms()) return;
  // The runs of a slot are in the history of its job.
  add(lock, {.needs_read = store::split_slot(lock).has_value(),
             .counter = static_cast<std::uint64_t>(*counter)});
  if (*counter < started_ms_ - kClockToleranceMs) return;
  // SCAN can miss a history that is created meanwhile.
  add_if_exists(lock, store::history_key(lock, store::HistoryKey::standard));
  add_if_exists(lock, store::history_key(lock, store::HistoryKey::tagged));
}

void JobScan::add(const LockKey& lock, Found entry) {
  if (bytes_ > kMaxResultBytes) {
    return abort(redis::failed("too many locks to list; use a pattern, as in --list 'a*'"));
  }
  if (!found.contains(lock.get())) bytes_ += 3 * lock.get().size() + kEntryOverhead;
  const auto slot = store::split_slot(lock);
  if (slot && config_.action == config::Action::history)
    slots[slot->first.get()].insert(lock.get());
  if (!matches(lock)) return;
  Found& known = found[lock.get()];
  known.needs_read = known.needs_read || entry.needs_read;
  known.counter = std::max(known.counter, entry.counter);
}

}  // namespace redlock::inspect
