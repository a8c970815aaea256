// Drives one run. What happens, in order:
//
//    1. main.cpp             reads the options and blocks all signals
//    2. Runtime::add_node    prepares a connection to each server
//    3. core::Lease          asks every server for the lock (Begin), or waits in line for it
//    4. Runtime::spawn       once a quorum has granted it (Granted): makes COMMAND's environment
//    5. Guard::start         forks the guard, which enforces the deadlines
//    6. os::spawn            the guard forks COMMAND and tells us (Started)
//    7. core::Lease          renews the lease; Guard::publish moves the guard's deadlines
//    8. core::Supervision    decides what becomes of signals, --max-run and a lost lease
//    9. Enforcer             in the guard: signals and kills everything that COMMAND started
//   10. core::Lease          releases the lock when nothing of COMMAND is left (JobOver, GiveBack)
//   11. process_end          makes the exit status of how it ended (Finish)
//
// The runtime itself decides nothing: it reads the clock once a turn, feeds what happened to the
// core, and performs what the core decided. The order within a turn is connections, time, guard,
// signals, servers: a deadline that has passed counts before news that would move it.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/log.h"
#include "config/config.h"
#include "core/run.h"
#include "job/environment.h"
#include "job/guard.h"
#include "os/event_loop.h"
#include "os/foreign_children.h"
#include "os/signals.h"
#include "os/terminal.h"
#include "redis/forked_lookups.h"
#include "redis/lock_text.h"
#include "redis/node.h"
#include "report/narrator.h"
#include "report/result_file.h"
#include "run/service_manager.h"

namespace redlock::run {

/// What this process was given or has made for COMMAND.
struct Surroundings {
  os::InheritedSignals signals;
  /// What COMMAND's environment is made of; ends with nullptr.
  char* const* environment = nullptr;
  /// COMMAND's, or nullptr.
  os::Cgroup* cgroup = nullptr;
  /// For servers that are spoken to by TLS, else nullptr.
  redis::Tls* tls = nullptr;
  /// Where our own arguments stand, as ps shows them.
  std::span<char> arguments;
};

class Runtime {
 public:
  /// All that is referred to must outlive the runtime.
  Runtime(const config::Config& config, const Surroundings& surroundings, Log& log);
  ~Runtime();

  /// To be called once. Returns when everything is over and given back.
  core::Verdict run();
  /// What is to be written down of it; nullopt unless `options` name a file for that.
  std::optional<report::RunRecord> record() const;

 private:
  /// When an attempt was begun, by the wall clock in ms: the same for every server.
  std::int64_t begun_ms(core::Attempt attempt);
  Token token(core::Attempt attempt);
  void add_node(NodeIndex node, const redis::Url& server);
  redis::NodeLimits node_limits() const;
  bool is_doubtful(NodeIndex node) const;
  void turn();
  void notice_slip();
  void feed(const core::RunInput& input);
  void feed_links();
  void feed_answers();
  void feed_guard();
  void feed_signals();
  bool command_has(const os::Signal& signal) const;
  TimePoint wakeup() const;
  void perform(const core::RunEffect& effect);
  void suspend_self(int signal);
  std::vector<std::string> command_environment(const core::Spawn& effect);
  void spawn(const core::Spawn& effect);
  void settle_down();
  std::vector<pid_t> own_children() const;
  void note_foreign_children();
  void check_quota();

  const config::Config& config_;
  const Surroundings surroundings_;
  Log& log_;
  os::ForeignChildren foreign_children_;
  os::Terminal terminal_;
  const bool shares_terminal_;
  os::EventLoop loop_;
  os::SignalInbox inbox_;
  redis::ForkedLookups lookups_;
  redis::LookupCache lookup_cache_;
  core::Random random_;
  core::Run run_;
  redis::LockIdentity identity_;
  std::deque<core::RunInput> answers_;
  std::vector<std::unique_ptr<redis::Node>> nodes_;
  std::unique_ptr<report::Narrator> narrator_;
  std::unique_ptr<report::Recorder> recorder_;
  ServiceManager service_manager_;

  TimePoint now_;
  /// By how much the wall clock was ahead of ours in the last turn.
  Duration wall_ahead_;
  std::deque<std::pair<core::Attempt, std::int64_t>> attempts_;
  const std::string host_;
  /// The last that was asked for.
  Token token_;
  core::Attempt token_of_;
  const job::GuardSpec guard_spec_;
  std::unique_ptr<job::Guard> guard_;
  /// We were stopped and go on.
  bool resumed_ = false;
  TimePoint check_quota_at_ = TimePoint::never();
  bool signals_ready_ = false;
  bool guard_ready_ = false;
  core::Verdict verdict_;
};

}  // namespace redlock::run
