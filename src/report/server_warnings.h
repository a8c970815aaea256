// The messages of a run about individual servers: warnings, and the reasons for a failure.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "base/time.h"
#include "core/lease.h"

namespace redlock::report {

/// Warns of problems that do not prevent a run: duplicate, unavailable or uptime-hiding servers.
class ServerWarnings {
 public:
  /// `lease` must outlive this object; `names` holds the server names by ServerIndex.
  ServerWarnings(const core::Lease& lease, std::vector<std::string> names)
      : lease_(lease), names_(std::move(names)) {}

  /// The warnings that are due, each once per run. Call it while the lease is held, and with `last`
  /// at the release to report known errors without waiting for the node timeout.
  std::vector<std::string> due(TimePoint now, bool last);
  /// When due() may next return a warning without any new event.
  TimePoint wakeup() const;

 private:
  /// Whether every server has replied or timed out.
  bool all_replied(TimePoint now) const;
  bool is_overdue(const core::ServerReport& report, TimePoint now) const;
  std::string unavailable_warning(TimePoint now, bool last) const;
  std::string duplicate_warning() const;
  std::string uptime_warning() const;

  const core::Lease& lease_;
  const std::vector<std::string> names_;
  bool unavailable_reported_ = false;
  bool duplicate_reported_ = false;
  bool uptime_reported_ = false;
};

/// Explains why the lock was not acquired, renewed or released, in fragments of the form
/// "SERVER: reason; SERVER: reason".
class FailureReasons {
 public:
  /// What to report if the connection to a server times out now. Both parts may be empty.
  struct Timeout {
    /// The error of a connection attempt.
    std::string error;
    /// What to append to the timeout of a request on an established connection.
    std::string hint;
  };
  using Pending = std::function<Timeout(std::size_t server)>;

  /// `servers` holds the names by ServerIndex. It and `lease` must outlive this object.
  FailureReasons(const core::Lease& lease, const std::vector<std::string>& servers, Pending pending)
      : lease_(lease), servers_(servers), pending_(std::move(pending)) {}

  /// Why servers did not grant the lock; may be empty. `include_held` includes servers on which
  /// another client holds it.
  std::string of_servers(bool include_held, TimePoint now) const;
  /// Why the lock was refused: the text of of_servers() or, if empty, that the replies were late.
  std::string of_refusal(bool include_held, TimePoint now) const;
  /// The servers that have not confirmed the renewal or no longer have our key. May be empty.
  /// A server is not blamed for silence until it has had the node timeout since `resumed_at`, the
  /// end of the last stall of this process.
  std::string of_renewal(TimePoint now, TimePoint resumed_at) const;
  /// The servers that have not confirmed the release.
  std::string of_release() const;

 private:
  std::string of_server(std::size_t server, bool include_held, TimePoint now) const;

  const core::Lease& lease_;
  const std::vector<std::string>& servers_;
  const Pending pending_;
};

}  // namespace redlock::report
