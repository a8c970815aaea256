// Sends status, readiness and watchdog notifications to systemd; see sd_notify(3).
#pragma once

#include <sys/socket.h>
#include <sys/un.h>

#include <string>
#include <string_view>

#include "base/time.h"
#include "base/unique_fd.h"
#include "config/config.h"
#include "core/run.h"

namespace redlock::run {

/// The sd_notify(3) protocol without libsystemd: one datagram per message to the service manager.
class NotifySocket {
 public:
  /// `address` is the value of NOTIFY_SOCKET: an absolute path, or `@` and an abstract name. For
  /// nullptr or any other value, no socket is created and send() does nothing.
  explicit NotifySocket(const char* address);

  bool exists() const { return static_cast<bool>(socket_); }
  /// Non-blocking and best effort: drops a message that cannot be sent immediately.
  void send(std::string_view text) const;
  void close() { socket_.reset(); }

 private:
  sockaddr_un address_{};
  socklen_t length_ = 0;
  UniqueFd socket_;
};

/// Notifies systemd that the occurrence is done, if the run ends before it has a ServiceManager.
void notify_already_done(const config::TreeConfig& tree, config::GetEnv get_env);

class ServiceManager {
 public:
  /// Sends nothing unless NOTIFY_SOCKET is set and --notify is `self`. A process other than the
  /// unit's main process needs that option explicitly. `run` must outlive this object.
  ServiceManager(const config::Config& config, const core::Run& run, config::GetEnv get_env);

  /// Call before the run processes `input`.
  void on_input(const core::RunInput& input, TimePoint now);
  void on_effect(const core::RunEffect& effect, TimePoint now);
  /// Sends the timeout extensions and watchdog notifications that are due.
  void tick(TimePoint now);
  TimePoint wakeup() const;
  /// Sends nothing from now on.
  void disable() { socket_.close(); }

 private:
  void extend_timeout_once(const std::string& fields) const;
  void extend_timeout_repeatedly(const std::string& fields, TimePoint now);
  /// Call only if the run is stopping the job itself. After STOPPING=1, systemd deactivates the
  /// whole unit, without sending SIGTERM or running ExecStop=.
  void send_stopping(const std::string& status, TimePoint now);

  const core::Run& run_;
  NotifySocket socket_;
  const std::string name_;
  /// The maximum time needed to stop COMMAND.
  const Duration stop_time_;
  const bool waits_;
  const bool outlives_lease_;
  bool ready_ = false;
  bool unlocked_ = false;
  /// STOPPING=1 has been sent, which cannot be revoked.
  bool stopping_ = false;
  TimePoint extend_timeout_at_ = TimePoint::never();
  /// When to report that COMMAND has exited.
  TimePoint report_exit_at_ = TimePoint::never();
  Duration watchdog_;
  TimePoint watchdog_at_ = TimePoint::never();
};

}  // namespace redlock::run
