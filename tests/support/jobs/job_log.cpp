#include "support/jobs/job_log.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <fstream>
#include <map>
#include <set>
#include <sstream>

#include "support/runner/retry.h"

namespace redlock::test {
namespace {

/// The first "enter" record of each run, sorted by time.
std::vector<JobRecord> entries(const JobLog& log) {
  std::map<std::string, JobRecord> first;
  for (const JobRecord& record : log) {
    if (record.what != "enter") continue;
    const auto [known, is_new] = first.try_emplace(record.run, record);
    if (!is_new && record.at < known->second.at) known->second = record;
  }
  std::vector<JobRecord> sorted;
  for (const auto& [run, record] : first) sorted.push_back(record);
  std::sort(sorted.begin(), sorted.end(),
            [](const JobRecord& a, const JobRecord& b) { return a.at < b.at; });
  return sorted;
}

/// The time of each run's last record.
std::map<std::string, std::int64_t> last_activity_times(const JobLog& log) {
  std::map<std::string, std::int64_t> last;
  for (const JobRecord& record : log) {
    const auto [known, is_new] = last.try_emplace(record.run, record.at);
    if (!is_new) known->second = std::max(known->second, record.at);
  }
  return last;
}

}  // namespace

void append_job_record(const char* path, const char* what, const char* run) {
  timespec now{};
  ::clock_gettime(CLOCK_BOOTTIME, &now);
  const char* const given =
      std::strcmp(what, "enter") == 0 ? std::getenv("REDLOCK_FENCE") : nullptr;
  const char* const fence = given != nullptr ? given : "0";
  std::array<char, 256> line{};
  const int length = std::snprintf(
      line.data(), line.size(), "%s %s %ld %lld %s\n", what, run, static_cast<long>(::getpid()),
      static_cast<long long>(now.tv_sec) * 1'000'000'000 + now.tv_nsec, fence);
  const int fd = ::open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
  if (fd < 0) return;
  // A lost record makes a run appear shorter; tests that depend on a record wait for it.
  if (::write(fd, line.data(), static_cast<std::size_t>(length)) < 0) ::_exit(74);
  ::close(fd);
}

JobLog read_log(const std::string& path) {
  std::ifstream file(path);
  JobLog log;
  for (std::string line; std::getline(file, line);) {
    if (file.eof()) break;  // no newline: still being written
    std::istringstream fields(line);
    JobRecord record;
    if (fields >> record.what >> record.run >> record.pid >> record.at >> record.fence) {
      log.push_back(record);
    }
  }
  // Done here, so that it also applies if the test fails before it checks the log.
  forbid_retry_if_concurrent(max_concurrent_runs(log));
  if (count(log, "enter") > entries(log).size() + retry_conditions.allowed_repeats) forbid_retry();
  return log;
}

std::size_t count(const JobLog& log, const std::string& what, const std::string& run) {
  return static_cast<std::size_t>(
      std::count_if(log.begin(), log.end(), [&](const JobRecord& record) {
        return record.what == what && (run.empty() || record.run == run);
      }));
}

std::vector<pid_t> pids_of(const JobLog& log, const std::string& run) {
  std::set<pid_t> pids;
  for (const JobRecord& record : log) {
    if (record.run == run) pids.insert(record.pid);
  }
  return {pids.begin(), pids.end()};
}

std::int64_t entry_time(const JobLog& log, const std::string& run) {
  std::int64_t first = -1;
  for (const JobRecord& record : log) {
    if (record.run != run || record.what != "enter") continue;
    if (first < 0 || record.at < first) first = record.at;
  }
  return first;
}

std::int64_t last_activity_time(const JobLog& log, const std::string& run) {
  std::int64_t last = -1;
  for (const JobRecord& record : log) {
    if (record.run == run) last = std::max(last, record.at);
  }
  return last;
}

std::string overlap(const JobLog& log) {
  const std::map<std::string, std::int64_t> ends = last_activity_times(log);
  // Sorted by start, an overlap exists exactly when a run starts before the latest end so far.
  std::int64_t latest_end = -1;
  std::string longest;
  for (const JobRecord& entry : entries(log)) {
    if (entry.at <= latest_end) {
      return "run " + entry.run + " entered " +
             std::to_string((latest_end - entry.at) / 1'000'000) +
             " ms before the last activity of run " + longest;
    }
    latest_end = ends.at(entry.run);
    longest = entry.run;
  }
  return {};
}

std::size_t max_concurrent_runs(const JobLog& log) {
  const std::map<std::string, std::int64_t> ends = last_activity_times(log);
  std::multiset<std::int64_t> alive;
  std::size_t peak = 0;
  for (const JobRecord& entry : entries(log)) {
    alive.erase(alive.begin(), alive.lower_bound(entry.at));
    alive.insert(ends.at(entry.run));
    peak = std::max(peak, alive.size());
  }
  return peak;
}

std::string fencing_violation(const JobLog& log) {
  JobRecord before;
  for (const JobRecord& entry : entries(log)) {
    if (entry.fence <= before.fence) {
      forbid_retry();
      return "run " + entry.run + " entered with " + std::to_string(entry.fence) + " after " +
             (before.run.empty() ? "no previous run" : "run " + before.run + " with ") +
             (before.run.empty() ? "" : std::to_string(before.fence));
    }
    before = entry;
  }
  return {};
}

}  // namespace redlock::test
