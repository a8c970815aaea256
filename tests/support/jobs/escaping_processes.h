// Kinds of processes that are hard to find or kill when a job is stopped.
#pragma once

#include <string>
#include <vector>

namespace redlock::test {

/// Where a process logs its heartbeats, and how long it runs unless it is killed.
struct HeartbeatConfig {
  const char* log;
  const char* run;
  long lifetime_ms;
};

/// Whether `kind` is listed in kProcessKinds.
bool is_process_kind(const std::string& kind);
/// Runs the behaviour named by `kind` in the calling process, then exits.
[[noreturn]] void run_process_kind(const std::string& kind, const HeartbeatConfig& config);

/// Ignores SIGTERM, new session, double fork, daemon, stopped, and busy loop.
inline const std::vector<std::string> kCommonProcessKinds{"deaf",   "session", "orphan",
                                                          "daemon", "stopped", "busy"};

}  // namespace redlock::test
