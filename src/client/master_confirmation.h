// Decides whether a write to the master of a Sentinel group counts. A replaced master accepts
// writes for some seconds, then discards them, so outcomes are held back while the Sentinels are
// asked whether the node is still the master.
#pragma once

#include <functional>
#include <utility>
#include <vector>

#include "base/time.h"
#include "core/requests.h"
#include "redis/endpoint.h"
#include "redis/errors.h"
#include "redis/sentinel.h"
#include "redis/session.h"
#include "redis/url.h"

namespace redlock::client {

class MasterConfirmation {
 public:
  struct Callbacks {
    /// Receives exactly one outcome for each call of hold(), unless this object is destroyed first.
    std::function<void(core::RequestId, core::Outcome)> outcome;
    /// The node has been or is being replaced. Runs in the event loop, and must call cancel().
    std::function<void(const redis::Failure&)> replaced;
  };

  /// `url` must outlive this object.
  MasterConfirmation(const redis::IoContext& io, const redis::Url& url,
                     redis::SentinelCredentials credentials, Callbacks callbacks);

  /// Asks the Sentinels about `master`, unless that is in progress, and sets deadline() to `until`.
  /// `timeout` applies to each step of the query.
  void start_for_renewal(const redis::Endpoint& master, Duration timeout, TimePoint until);
  /// Asks all Sentinels anew, without a deadline(). Call it after the reply to the release.
  void start_for_release(const redis::Endpoint& master, Duration timeout);
  bool in_progress() const { return sentinels_.in_progress(); }

  /// Defers `outcome` until the query in progress has ended.
  void hold(core::RequestId id, core::Outcome outcome);
  /// When the caller must stop waiting and call report_held(); never() if nothing is held.
  TimePoint deadline() const { return held_.empty() ? TimePoint::never() : until_; }
  /// Reports the held outcomes unchanged.
  void report_held();
  /// Ends the query, and reports a transient failure in place of each held outcome.
  void cancel();

 private:
  void on_found(const redis::Sentinels::Found& found);

  const Callbacks callbacks_;
  redis::Sentinels sentinels_;
  redis::Endpoint master_;
  std::vector<std::pair<core::RequestId, core::Outcome>> held_;
  TimePoint until_;
};

}  // namespace redlock::client
