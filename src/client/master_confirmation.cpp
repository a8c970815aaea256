#include "client/master_confirmation.h"

#include <fmt/format.h>

#include "client/master_connection.h"
#include "store/lease_replies.h"
#include "store/lease_scripts.h"

namespace redlock::client {

using redis::Sentinels;

MasterConfirmation::MasterConfirmation(const redis::IoContext& io, const redis::Url& url,
                                       redis::SentinelCredentials credentials, Callbacks callbacks)
    : callbacks_(std::move(callbacks)),
      sentinels_(io, url, std::move(credentials),
                 [this](const Sentinels::Found& found) { on_found(found); }) {}

void MasterConfirmation::start_for_renewal(const redis::Endpoint& master, Duration timeout,
                                           TimePoint until) {
  master_ = master;
  until_ = until;
  if (!in_progress()) sentinels_.start(timeout, Sentinels::Need::any);
}

void MasterConfirmation::start_for_release(const redis::Endpoint& master, Duration timeout) {
  master_ = master;
  until_ = TimePoint::never();
  sentinels_.start(timeout, Sentinels::Need::all);
}

void MasterConfirmation::hold(core::RequestId id, core::Outcome outcome) {
  held_.emplace_back(id, std::move(outcome));
}

void MasterConfirmation::report_held() {
  for (auto& [id, outcome] : std::exchange(held_, {})) callbacks_.outcome(id, std::move(outcome));
}

void MasterConfirmation::cancel() {
  for (const auto& [id, outcome] : std::exchange(held_, {})) {
    callbacks_.outcome(id,
                       store::to_outcome(redis::transient(
                           "the connection was lost before the Sentinels confirmed the master")));
  }
  sentinels_.stop();
}

/// Reports the deferred outcomes, or fails them if the master has changed. A renewal fails only if
/// a majority reports another master. A release fails at any sign of a failover, so that the lease
/// repeats it, because no later request would detect the loss.
void MasterConfirmation::on_found(const Sentinels::Found& found) {
  if (found.superseded) return callbacks_.replaced(failover_of(found.masters.front()));

  const bool counts =
      sentinels_.need() == Sentinels::Need::all ? !found.masters.empty() : found.agreed;
  if (counts && found.masters.front() != master_) {
    return callbacks_.replaced(redis::transient(
        fmt::format("the Sentinels report that the master has changed from {} to {}",
                    master_.display(), found.masters.front().display())));
  }

  report_held();
}

}  // namespace redlock::client
