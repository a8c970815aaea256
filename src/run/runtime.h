// The event loop of a run, from the first request for the lock until its release.
//
// The runtime makes no decisions. Each iteration reads the clock, feeds events to core::Run and
// performs the resulting effects. The order is guard, connections, timers, signals, replies. So a
// deadline does not affect a job that has ended before it, but takes precedence over a reply that
// would extend it.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/log.h"
#include "base/wall_time.h"
#include "client/lease_client.h"
#include "config/config.h"
#include "core/run.h"
#include "guard/controller.h"
#include "incident/incident.h"
#include "incident/observations.h"
#include "os/event_loop.h"
#include "os/foreign_children.h"
#include "os/signals.h"
#include "os/terminal.h"
#include "redis/dns_and_password_lookups.h"
#include "report/result_file.h"
#include "report/run_logger.h"
#include "run/process_context.h"
#include "run/service_manager.h"

namespace redlock::run {

class Runtime {
 public:
  /// The arguments must outlive the runtime.
  Runtime(const config::Config& config, const ProcessContext& context, Log& log);

  /// Call once. Returns when COMMAND's processes and the release have finished.
  core::Verdict run();
  /// The data for the result file and the metrics file; nullopt if neither is configured.
  std::optional<report::RunRecord> record() const;
  /// What report_once() has to report. Call it after run().
  incident::Incidents incidents() const;

 private:
  /// The start of an attempt; cached, so that all servers get the same value.
  WallTimeMs attempt_start(core::Attempt attempt);
  Token token(core::Attempt attempt);
  void add_client(ServerIndex server, const redis::Url& url, const redis::IoContext& io);
  client::LeaseTimeouts client_timeouts() const;
  bool may_be_duplicate(ServerIndex server) const;
  void start_keeper();
  [[noreturn]] void run_as_keeper();
  void process_events();
  void detect_clock_jump();
  void feed(const core::RunInput& input);
  void feed_connection_events();
  void feed_server_events();
  void feed_guard();
  void feed_termination_signals();
  void feed_signals();
  TimePoint wakeup() const;
  void perform(const core::RunEffect& effect);
  void suspend_self(int signal);
  void spawn(const core::Spawn& effect);
  std::vector<pid_t> own_children() const;
  void record_foreign_children();
  void check_quota();

  const config::Config& config_;
  const ProcessContext& context_;
  Log& log_;
  os::ForeignChildren foreign_children_;
  os::Terminal terminal_;
  os::EventLoop loop_;
  os::SignalReader inbox_;
  redis::ForkedLookups lookups_;
  redis::LookupCache lookup_cache_;
  core::Random random_;
  core::Run run_;
  incident::Observations observations_;
  store::LeaseParameters parameters_;
  std::deque<core::RunInput> server_events_;
  std::vector<std::unique_ptr<client::LeaseClient>> clients_;
  std::unique_ptr<report::RunLogger> logger_;
  std::unique_ptr<report::Recorder> recorder_;
  ServiceManager service_manager_;

  TimePoint now_;
  /// Wall clock minus CLOCK_BOOTTIME in the previous iteration.
  Duration wall_clock_offset_;
  std::map<core::Attempt, WallTimeMs> attempt_starts_;  ///< see attempt_start()
  const std::string host_;
  /// The PID in the token, which the keeper has to retain.
  const pid_t pid_;
  /// The user name for the token; empty without --note.
  const std::string user_;
  const guard::Spec guard_spec_;
  std::unique_ptr<guard::Controller> guard_;
  /// The runner was continued after a suspension, and the core has not been notified yet.
  bool resumed_ = false;
  TimePoint check_quota_at_ = TimePoint::never();
  bool needs_keeper_ = false;
  bool signals_ready_ = false;
  bool guard_ready_ = false;
  core::Verdict verdict_;
};

}  // namespace redlock::run
