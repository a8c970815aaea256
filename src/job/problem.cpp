#include "job/problem.h"

#include <algorithm>

#include "config/exit_code.h"
#include "core/deadlines.h"

namespace redlock::job {

std::set<std::size_t> failed_servers(const Problems& problems,
                                     const std::function<bool(const redis::Failure&)>& counts) {
  std::set<std::size_t> servers;
  for (const Problem& problem : problems) {
    if (!counts || counts(problem.failure)) servers.insert(problem.server_index);
  }
  return servers;
}

void add_new_problems(Problems& known, const Problems& problems) {
  constexpr std::ptrdiff_t kMaxProblems = 20;
  for (const Problem& problem : problems) {
    const auto of_server = std::ranges::count(known, problem.server_index, &Problem::server_index);
    if (of_server >= kMaxProblems) continue;
    if (!std::ranges::contains(known, problem.text(), &Problem::text)) known.push_back(problem);
  }
}

std::size_t blocking_count(std::size_t servers) {
  return servers - core::quorum_of(servers) + 1;
}

std::size_t min_confirming(std::size_t servers, std::size_t unread) {
  const std::size_t quorum = core::quorum_of(servers);
  return unread < quorum ? quorum - unread : 1;
}

bool has_quorum(const Problems& problems, std::size_t servers) {
  return failed_servers(problems).size() < blocking_count(servers);
}

int exit_status(const Problems& problems, std::size_t blocking) {
  const auto count_servers = [&problems](redis::Failure::Kind kind) {
    return failed_servers(problems, [kind](const auto& one) { return one.kind == kind; }).size();
  };

  using enum redis::Failure::Kind;
  if (count_servers(misconfigured) >= blocking) return config::kExitConfig;
  return count_servers(refused) >= blocking ? config::kExitDenied : config::kExitUnavailable;
}

int require_all_servers(const Problems& problems, std::size_t servers, Log& log) {
  if (problems.empty()) return 0;
  for (const Problem& problem : problems) log.error(problem.text());
  return exit_status(problems, std::min(problems.size(), blocking_count(servers)));
}

int report_problems(const Problems& problems, std::size_t servers, bool succeeded, Log& log) {
  for (const Problem& problem : problems)
    log.write(succeeded ? LogLevel::warning : LogLevel::error, problem.text());
  return succeeded ? 0 : exit_status(problems, blocking_count(servers));
}

}  // namespace redlock::job
