// Sends status, readiness and watchdog notifications to systemd; see sd_notify(3).
#pragma once

#include <string>

#include "base/time.h"
#include "config/config.h"
#include "core/run.h"
#include "os/notify_socket.h"

namespace redlock::run {

/// For a run that finds its occurrence done without a ServiceManager.
void notify_already_done(const config::JobConfig& job, config::GetEnv get_env);

class ServiceManager {
 public:
  /// Inactive unless NOTIFY_SOCKET is set and --notify is `self`; a subprocess of a service needs
  /// that option explicitly. `run` must outlive this object.
  ServiceManager(const config::Config& config, const core::Run& run, config::GetEnv get_env);

  /// Call before the run processes `input`.
  void on_input(const core::RunInput& input, TimePoint now);
  void on_effect(const core::RunEffect& effect, TimePoint now);
  /// Sends the timeout extensions and watchdog notifications that are due.
  void tick(TimePoint now);
  TimePoint wakeup() const;

 private:
  void send(const std::string& text) { socket_.send(text); }
  void extend_timeout(const std::string& fields, TimePoint now);
  void send_stopping(const std::string& status, TimePoint now);

  const core::Run& run_;
  const os::NotifySocket socket_;
  const std::string name_;
  /// The maximum time needed to stop COMMAND.
  const Duration stop_time_;
  const bool waits_;
  const bool outlives_lease_;
  bool ready_ = false;
  bool unlocked_ = false;
  /// STOPPING=1 has been sent; it cannot be revoked.
  bool stopping_ = false;
  TimePoint extend_timeout_at_ = TimePoint::never();
  /// When to send STOPPING=1 after COMMAND's exit.
  TimePoint send_stopping_at_ = TimePoint::never();
  Duration watchdog_;
  TimePoint watchdog_at_ = TimePoint::never();
};

}  // namespace redlock::run
