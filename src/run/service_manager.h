// Tells a service manager (systemd) how we are: waiting, ready, stopping, alive. See sd_notify(3)
// for the words.
#pragma once

#include <string>

#include "base/time.h"
#include "config/config.h"
#include "core/run.h"
#include "os/notify_socket.h"

namespace redlock::run {

class ServiceManager {
 public:
  /// Says nothing unless `options` and NOTIFY_SOCKET want it, nor, unless that is asked for, as a
  /// mere part of a service. The run must outlive it.
  ServiceManager(const config::Config& config, const core::Run& run, config::GetEnv get_env);

  /// To be told before the run is.
  void on_input(const core::RunInput& input, TimePoint now);
  void on_effect(const core::RunEffect& effect, TimePoint now);
  /// What is due: more time, and that we live.
  void tick(TimePoint now);
  TimePoint wakeup() const;

 private:
  void say(const std::string& text) { socket_.send(text); }
  void ask_for_time(const std::string& words, TimePoint now);
  void say_stopping(const std::string& status, TimePoint now);

  const core::Run& run_;
  const os::NotifySocket socket_;
  const std::string name_;
  /// The longest that COMMAND's end takes once it is to be stopped.
  const Duration stop_time_;
  const bool waits_;
  const bool outlives_lease_;
  bool ready_ = false;
  bool unlocked_ = false;
  /// Said once, and final: systemd takes nothing back.
  bool stopping_ = false;
  TimePoint more_time_at_ = TimePoint::never();
  /// COMMAND has ended: from here on it is worth saying that something is waited for.
  TimePoint still_stopping_at_ = TimePoint::never();
  Duration watchdog_;
  TimePoint alive_at_ = TimePoint::never();
};

}  // namespace redlock::run
