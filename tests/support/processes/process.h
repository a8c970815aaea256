// Process information from /proc. Unlike kill(pid, 0), these functions treat zombies as dead.
#pragma once

#include <sys/types.h>

#include <map>
#include <optional>
#include <string>
#include <vector>

namespace redlock::test {

struct ProcessStat {
  pid_t pid = 0;
  std::string name;
  char state = '?';
  pid_t parent = 0;
  pid_t group = 0;
  pid_t session = 0;
};

/// Works for zombies too; nullopt if the process does not exist.
std::optional<ProcessStat> process_stat(pid_t pid);
/// True if the process exists and is neither a zombie nor being reaped.
bool is_running(pid_t pid);
/// Running children of `pid`.
std::vector<pid_t> children_of(pid_t pid);
/// Running descendants of `pid`.
std::vector<pid_t> descendants_of(pid_t pid);
/// Raw content of /proc/PID/`name`; empty if the process does not exist.
std::string proc_file(pid_t pid, const std::string& name);
/// Target of the link /proc/PID/`name`; empty if the process does not exist.
std::string proc_link(pid_t pid, const std::string& name);
/// Open descriptors of a process and what they point to.
std::map<int, std::string> descriptors(pid_t pid);
/// Running processes that were started with `entry` ("NAME=VALUE") in their environment. A single
/// scan can miss a process that repeatedly forks and exits.
std::vector<pid_t> processes_with_env(const std::string& entry);
/// The numeric field `key` of /proc/PID/status; -1 if the process does not exist.
long status_number(pid_t pid, const std::string& key);

/// Kills and reaps all descendants except the trees of `excluded`. The caller must be a subreaper.
void kill_orphans(const std::vector<pid_t>& excluded = {});

}  // namespace redlock::test
