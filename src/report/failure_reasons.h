// Explains, per server, why the lock was not acquired, renewed or released.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "base/time.h"
#include "core/lease.h"

namespace redlock::report {

/// Formats message fragments of the form "SERVER: reason; SERVER: reason".
class FailureReasons {
 public:
  /// client::LeaseClient::pending() of the server with this index.
  using Pending = std::function<std::string(std::size_t server)>;

  /// `servers` holds the names by ServerIndex. It and `lease` must outlive this object.
  FailureReasons(const core::Lease& lease, const std::vector<std::string>& servers, Pending pending)
      : lease_(lease), servers_(servers), pending_(std::move(pending)) {}

  /// Why servers did not grant the lock; may be empty. `include_held` includes servers on which
  /// another client holds it.
  std::string of_servers(bool include_held, TimePoint now) const;
  /// As of_servers(); never empty.
  std::string of_refusal(bool include_held, TimePoint now) const;
  /// The servers that have not confirmed the renewal or no longer have our key. May be empty.
  std::string of_renewal(TimePoint now) const;
  /// The servers that have not confirmed the release.
  std::string of_release() const;

 private:
  std::string of_server(std::size_t server, bool include_held, TimePoint now) const;

  const core::Lease& lease_;
  const std::vector<std::string>& servers_;
  const Pending pending_;
};

}  // namespace redlock::report
