// Servers that have failed, and the exit status of an action that fails because of them.
#pragma once

#include <cstddef>
#include <functional>
#include <list>
#include <set>
#include <string>
#include <vector>

#include "base/log.h"
#include "redis/errors.h"

namespace redlock::job {

/// Why a server could not be read or updated.
struct Problem {
  /// The position in ServerConfig::urls. A cluster can have a problem on each of its nodes.
  std::size_t server_index = 0;
  /// The name of the server or node, for messages.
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

/// The indexes of the servers that have one of the `problems`, optionally only of a certain kind.
std::set<std::size_t> failed_servers(const Problems& problems,
                                     const std::function<bool(const redis::Failure&)>& counts = {});

/// Adds the `problems` that are not `known`; at most 20 per server, as every job may have one.
void add_new_problems(Problems& known, const Problems& problems);

/// How many of the `servers` it takes to prevent a quorum: 2 of 3, or 3 of 5.
std::size_t blocking_count(std::size_t servers);
/// On how many readable servers a value must be if a quorum has stored it: the quorum of `servers`
/// minus the `unread` ones, and at least 1.
std::size_t min_confirming(std::size_t servers, std::size_t unread);
/// Whether a quorum of the `servers` has no problem.
bool has_quorum(const Problems& problems, std::size_t servers);

/// The exit status of a failed action, by the rule for a run: 78 if at least `blocking` servers are
/// misconfigured, 77 if that many deny access, and otherwise 69, because a retry may succeed.
/// `blocking` is normally the blocking_count().
int exit_status(const Problems& problems, std::size_t blocking);
/// For an action that needs all `servers`: logs `problems` as errors, and returns 0 if there are
/// none, or else the exit_status(). That is 77 or 78 even for a minority, if all have that cause.
int require_all_servers(const Problems& problems, std::size_t servers, Log& log);

/// Logs `problems`, as warnings if the action has `succeeded` in spite of them and otherwise as
/// errors. Returns 0 or the exit_status().
int report_problems(const Problems& problems, std::size_t servers, bool succeeded, Log& log);

}  // namespace redlock::job
