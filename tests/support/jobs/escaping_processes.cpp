#include "support/jobs/escaping_processes.h"

#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <map>
#include <thread>

#include "support/jobs/heartbeat.h"
#include "support/jobs/job_log.h"

namespace redlock::test {
namespace {

constexpr int kStormWorkers = 64;
constexpr int kSetsidChains = 8;

[[noreturn]] void heartbeat_until_exit(const HeartbeatConfig& config, bool busy = false) {
  const long end = now_ms() + config.lifetime_ms;
  heartbeat_while(config.log, config.run, [end] { return now_ms() < end; }, busy);
  ::_exit(0);
}

void child(const HeartbeatConfig& config) {
  heartbeat_until_exit(config);
}

void ignore_term(const HeartbeatConfig& config) {
  set_signal_handler(SIGTERM, SIG_IGN);
  heartbeat_until_exit(config);
}

HeartbeatConfig handler_config{};

void log_term(int) {
  append_job_record(handler_config.log, "term", handler_config.run);
}

/// Starts a new session; logs SIGTERM and keeps running.
void session(const HeartbeatConfig& config) {
  ::setsid();
  handler_config = config;
  set_signal_handler(SIGTERM, log_term);
  heartbeat_until_exit(config);
}

/// Daemonizes: starts a new session, forks again and closes the standard descriptors.
void daemon(const HeartbeatConfig& config) {
  ::setsid();
  if (::fork() != 0) ::_exit(0);
  set_signal_handler(SIGTERM, SIG_IGN);
  if (::chdir("/") != 0) ::_exit(97);
  for (const int fd : {0, 1, 2}) ::close(fd);
  heartbeat_until_exit(config);
}

void stopped(const HeartbeatConfig& config) {
  append_job_record(config.log, "beat", config.run);
  ::raise(SIGSTOP);
  ignore_term(config);
}

void busy(const HeartbeatConfig& config) {
  set_signal_handler(SIGTERM, SIG_IGN);
  heartbeat_until_exit(config, true);
}

/// Stays in the job's session after its parent has exited.
void orphan(const HeartbeatConfig& config) {
  if (::fork() != 0) ::_exit(0);
  heartbeat_until_exit(config);
}

/// Uses a name that makes /proc/PID/stat look like that of a zombie child of init.
void misnamed(const HeartbeatConfig& config) {
  ::prctl(PR_SET_NAME, "a) Z 1 1 1 (b");
  ignore_term(config);
}

/// Forks from a thread other than the main thread.
void thread_child(const HeartbeatConfig& config) {
  std::thread([&config] {
    if (::fork() == 0) ignore_term(config);
    for (;;) ::pause();
  }).detach();
  for (;;) ::pause();
}

/// Exits the main thread, so that /proc reports a zombie while another thread still runs.
void leaderless(const HeartbeatConfig& config) {
  set_signal_handler(SIGTERM, SIG_IGN);
  static HeartbeatConfig kept = config;
  std::thread([] { heartbeat_until_exit(kept); }).detach();
  ::syscall(SYS_exit, 0);  // terminates only this thread
}

/// Becomes a subreaper and adopts a daemonized descendant.
void subreaper(const HeartbeatConfig& config) {
  ::prctl(PR_SET_CHILD_SUBREAPER, 1);
  if (::fork() == 0) daemon(config);
  ignore_term(config);
}

/// Workers that fork continuously; every second child starts a new session.
void fork_storm(const HeartbeatConfig& config) {
  const long end = now_ms() + config.lifetime_ms;
  set_signal_handler(SIGTERM, SIG_IGN);
  for (int worker = 1; worker < kStormWorkers && ::fork() != 0; ++worker) continue;
  for (bool new_session = false; now_ms() < end && ::access(config.log, F_OK) == 0;
       new_session = !new_session) {
    append_job_record(config.log, "beat", config.run);
    if (::fork() == 0) {
      if (new_session) ::setsid();
      for (int i = 0; i < 60; ++i) sleep_one_interval();
      ::_exit(0);
    }
    for (int i = 0; i < 20; ++i) sleep_one_interval();
    while (::waitpid(-1, nullptr, WNOHANG) > 0) continue;
  }
  ::_exit(0);
}

/// A chain of processes in the job's session: each forks the next and exits. The last logs "leave".
void fork_chain(const HeartbeatConfig& config) {
  const long end = now_ms() + config.lifetime_ms;
  while (now_ms() < end) {
    if (::fork() != 0) ::_exit(0);
    ::usleep(50);
  }
  append_job_record(config.log, "leave", config.run);
}

/// Chains of processes: each starts a new session, forks the next and exits.
void setsid_chains(const HeartbeatConfig& config) {
  const long end = now_ms() + config.lifetime_ms;
  long next_heartbeat = 0;
  set_signal_handler(SIGTERM, SIG_IGN);
  set_signal_handler(SIGCHLD, SIG_IGN);
  for (int chain = 1; chain < kSetsidChains && ::fork() != 0; ++chain) continue;
  while (now_ms() < end) {
    if (now_ms() >= next_heartbeat) {
      // Exit once the test has removed its log, in case the chain was never killed.
      if (::access(config.log, F_OK) != 0) break;
      append_job_record(config.log, "beat", config.run);
      next_heartbeat = now_ms() + 5;
    }
    ::setsid();
    if (::fork() != 0) break;
  }
  ::_exit(0);
}

using ProcessBehaviour = void (*)(const HeartbeatConfig&);

const std::map<std::string, ProcessBehaviour> kProcessKinds{
    {"child", child},
    {"deaf", ignore_term},
    {"session", session},
    {"daemon", daemon},
    {"stopped", stopped},
    {"busy", busy},
    {"orphan", orphan},
    {"misnamed", misnamed},
    {"thread-child", thread_child},
    {"leaderless", leaderless},
    {"subreaper", subreaper},
    {"storm", fork_storm},
    {"bouncers", setsid_chains},
    {"relay", fork_chain},
};

}  // namespace

bool is_process_kind(const std::string& kind) {
  return kProcessKinds.count(kind) != 0;
}

void run_process_kind(const std::string& kind, const HeartbeatConfig& config) {
  kProcessKinds.at(kind)(config);
  ::_exit(0);
}

}  // namespace redlock::test
