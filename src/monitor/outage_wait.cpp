#include "monitor/outage_wait.h"

#include <algorithm>
#include <chrono>
#include <thread>

#include "os/clock.h"
#include "store/history.h"
#include "store/keys.h"

namespace redlock::monitor {
namespace {

/// This covers a reboot. A longer --connect-timeout has no effect, so that checks do not pile up.
constexpr Duration kMaxOutageWait = Duration::seconds(300);
/// The delay between two tries grows with the outage, to spare a server that has just returned.
constexpr Duration kMinRetryDelay = Duration::seconds(1);
constexpr Duration kMaxRetryDelay = Duration::seconds(15);

}  // namespace

OutageWait::OutageWait(const config::Config& config, client::BatchClient& client)
    : config_(config),
      client_(client),
      started_(os::boot_now()),
      deadline_(started_ + std::min(config.inspect.outage_wait, kMaxOutageWait)) {
  set_timeout(deadline_ - started_);
}

bool OutageWait::before_reading_again(const job::Problems& problems) {
  std::set<std::size_t> missing = job::failed_servers(problems, client::is_outage);
  if (missing.empty() || !sleep()) return false;

  // At the deadline, the jobs are read again in any case, because the first reading is outdated.
  while (os::boot_now() < deadline_) {
    missing = poll(missing);
    if (missing.empty() || !sleep()) break;
  }
  return true;
}

/// Reads one key, and returns those of the `missing` servers that are still missing. In a cluster,
/// a listing needs every master, and a single job only its own.
std::set<std::size_t> OutageWait::poll(const std::set<std::size_t>& missing) {
  const config::LockConfig& lock = config_.lock;
  const bool is_listing = lock.name.get().empty();
  const LockKey key =
      is_listing ? LockKey(lock.prefix + std::string(store::kScratchName)) : lock.key;
  const client::Scope scope = is_listing ? client::Scope::masters : client::Scope::one;
  const redis::Query::Batch batch{store::history_command(key, store::HistoryKey::standard)};

  auto reads = client_.query_servers<client::FixedBatch>(missing, scope, batch);
  for (client::FixedBatch& read : reads) {
    if (!read.failure && read.replies.front().kind == redis::Reply::Kind::error)
      read.failure = redis::classify_unexpected(read.replies.front());
  }
  return job::failed_servers(job::problems_of(reads), client::is_outage);
}

bool OutageWait::before_voting_again(const std::vector<client::NoticeVote>& votes) {
  if (std::ranges::none_of(votes, &client::NoticeVote::has_outage)) return false;
  return sleep();
}

/// Returns false if the deadline has passed. The last try starts at the deadline.
bool OutageWait::sleep() {
  const TimePoint now = os::boot_now();
  if (now >= deadline_) return false;

  const Duration full_delay = std::clamp((now - started_) / 4, kMinRetryDelay, kMaxRetryDelay);
  const Duration delay = std::min(full_delay, deadline_ - now);
  std::this_thread::sleep_for(std::chrono::nanoseconds(delay.ns()));
  set_timeout(deadline_ - now - delay);
  return true;
}

/// One try gets at most the default timeout, because only a new connection finds a rebooted host
/// or a new master. The last one still gets enough time for a healthy server.
void OutageWait::set_timeout(Duration remaining) {
  const core::Timing& timing = config_.lock.timing;
  Duration timeout = std::min(remaining, core::kDefaultConnectTimeout);
  timeout = std::max(timeout, timing.initial_connect_limit());
  client_.renew_timeout(std::min(timeout, timing.connect_timeout));
}

}  // namespace redlock::monitor
