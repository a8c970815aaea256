// The messages of a run until it has the lock: waiting, acquiring, and the reasons for giving up.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/log.h"
#include "base/time.h"
#include "config/config.h"
#include "core/run.h"
#include "render/holder_text.h"
#include "report/server_warnings.h"
#include "report/stall_detector.h"
#include "report/wait_progress.h"

namespace redlock::report {

class AcquireLogger {
 public:
  /// All arguments must outlive this object; `servers` holds the names by ServerIndex.
  AcquireLogger(const config::Config& config, const core::Run& run,
                const std::vector<std::string>& servers, const FailureReasons& reasons, Log& log);

  void on(const core::Begin&, TimePoint now);
  void on(const core::Tick&, TimePoint now) { stall_.on_timer(now); }
  void on(const core::Send& send, TimePoint);
  void on(const core::ServerLink& link, TimePoint);
  void on(const core::ServerReply& reply, TimePoint);
  void on(const core::Granted& granted, TimePoint now);
  void on(const core::StartDeclined&, TimePoint);
  void on(const core::GaveUp& gave_up, TimePoint now);
  void on(const core::Spawn& spawn, TimePoint);
  void on(const core::Finish&, TimePoint) { progress_.clear_status_line(); }

  /// Logs the progress of the wait, and that the servers are unavailable.
  void tick(TimePoint now);
  TimePoint wakeup() const { return progress_.due_at(); }

 private:
  std::uint32_t slots() const { return run_.lease().config().slots; }
  bool waiting() const;
  std::string describe_holder(TimePoint now, render::LeaseEnd end = render::LeaseEnd::shown) const;
  /// The limit that ends the wait if the lock stays held, or else if the servers stay unavailable.
  core::WaitLimit current_limit(bool is_held) const;
  std::string timeout_prefix(TimePoint now) const;
  std::string retry_prefix(TimePoint now) const;
  std::string progress_text(TimePoint now) const;
  bool is_below_min_uptime() const;
  bool may_have_left_lock() const;

  void log_outage(TimePoint now);
  void log_wait(const std::string& text);
  void warn_about_long_wait();
  void log_ignored_options();
  void log_acquired(const core::Granted& granted, TimePoint now);
  void log_unavailable(TimePoint now);
  void log_denied(TimePoint now);
  std::string denied_key_advice() const;
  void log_polling_fallback(const core::ServerReply& reply);
  void warn_about_other_zone(const std::string& previous);
  void log_already_done();
  void log_exhausted();

  const config::Config& config_;
  const core::Run& run_;
  const std::vector<std::string>& servers_;
  const FailureReasons& reasons_;
  Log& log_;
  WaitProgress progress_;
  StallDetector stall_;
  TimePoint started_at_;
  std::optional<TimePoint> granted_at_;
  bool start_declined_ = false;
  bool outage_logged_ = false;
  bool expiry_logged_ = false;
  bool polling_logged_ = false;
  bool zone_checked_ = false;

  // For may_have_left_lock(), and meaningful only with one server.
  bool is_connected_ = false;
  std::optional<core::RequestId> pending_acquire_;
  bool is_acquire_written_ = false;  ///< `pending_acquire_` has reached a connection
  bool may_have_set_key_ = false;
};

}  // namespace redlock::report
