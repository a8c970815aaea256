#include "admin/outage_wait.h"

#include <algorithm>
#include <chrono>
#include <thread>

#include "os/clock.h"

namespace redlock::admin {
namespace {

/// A longer outage is reported even if --connect-timeout is longer, so that checks do not pile up.
constexpr Duration kMaxOutageWait = Duration::seconds(300);
/// The delay between two tries grows with the outage, because each may scan all other servers.
constexpr Duration kMinRetryDelay = Duration::seconds(1);
constexpr Duration kMaxRetryDelay = Duration::seconds(15);

}  // namespace

OutageWait::OutageWait(const config::Config& config, client::BatchClient& client)
    : config_(config),
      client_(client),
      started_(os::boot_now()),
      deadline_(started_ + std::min(config.lock.timing.connect_timeout, kMaxOutageWait)) {
  set_timeout(deadline_ - started_);
}

bool OutageWait::before_reading_again(const job::Problems& problems) {
  job::Problems outages = problems;
  std::erase_if(outages, [](const job::Problem& one) { return !client::is_outage(one.failure); });
  const bool is_enough = config_.inspect.waits_for_all
                             ? outages.empty()
                             : job::has_quorum(outages, config_.servers.urls.size());
  if (is_enough) return false;
  return sleep();
}

bool OutageWait::before_voting_again(const std::vector<client::NoticeVote>& votes) {
  if (!config_.inspect.waits_for_all) return false;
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

}  // namespace redlock::admin
