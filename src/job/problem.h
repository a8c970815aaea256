// Servers that have failed, and the exit status of an action that fails because of them.
#pragma once

#include <cstddef>
#include <list>
#include <string>
#include <vector>

#include "base/log.h"
#include "redis/errors.h"

namespace redlock::job {

/// Why a server could not be read or updated.
struct Problem {
  /// The position in ServerConfig::urls. A cluster can have a problem on each of its nodes.
  std::size_t server_index = 0;
  /// The name for messages.
  std::string server;
  redis::Failure failure;

  /// "SERVER: REASON", printable.
  std::string text() const { return server + ": " + failure.reason; }
  bool is_denial() const { return failure.kind == redis::Failure::Kind::refused; }
};
using Problems = std::vector<Problem>;

/// The failures of the handlers that client::BatchClient has returned.
template <class Handler>
Problems problems_of(const std::list<Handler>& handlers) {
  Problems problems;
  for (const Handler& handler : handlers) {
    if (handler.failure)
      problems.push_back({handler.server_index, handler.server, *handler.failure});
  }
  return problems;
}

/// Adds the `problems` that are not `known` yet, up to a limit for each server, because one cause
/// can affect every job.
void add_new_problems(Problems& known, const Problems& problems);

/// The smallest number of `servers` without which the others are not a quorum.
std::size_t blocking_count(std::size_t servers);
/// How many of the other servers must have something that a quorum has stored, if `unread` of the
/// `servers` could not be read; at least 1. For example, 2 if one of five is unread.
std::size_t min_confirming(std::size_t servers, std::size_t unread);
/// Whether a quorum of the `servers` has no problem.
bool has_quorum(const Problems& problems, std::size_t servers);

/// The exit status of an action that has failed because of `problems`, by the rule for a run: 78 if
/// `blocking` servers are misconfigured, 77 if that many deny access, and otherwise 69, because a
/// retry may succeed. `blocking` is normally the blocking_count().
int exit_status(const Problems& problems, std::size_t blocking);
/// The same for an action that needs all `servers`. If a quorum is left, a run would not fail, and
/// the cause that all `problems` share decides.
int require_all_servers(const Problems& problems, std::size_t servers, Log& log);

/// Logs `problems`, as warnings if the action has `succeeded` in spite of them and otherwise as
/// errors. Returns 0 or the exit_status().
int report_problems(const Problems& problems, std::size_t servers, bool succeeded, Log& log);

}  // namespace redlock::job
