// Why the lock was not granted, renewed or released: what each server said, or that it was silent.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "base/time.h"
#include "core/lease.h"

namespace redlock::report {

/// Texts for the middle of a line, "SERVER: what; SERVER: what".
class Reasons {
 public:
  /// redis::Node::pending() of the server with this index.
  using Pending = std::function<std::string(std::size_t server)>;

  /// `lease` and `servers`, which names the nodes by index, must outlive it.
  Reasons(const core::Lease& lease, const std::vector<std::string>& servers, Pending pending)
      : lease_(lease), servers_(servers), pending_(std::move(pending)) {}

  /// Why those servers that did not grant did not; `held_too`: also those that another holds. Empty
  /// when none has a reason.
  std::string of_servers(bool held_too, TimePoint now) const;
  /// As of_servers(); never empty.
  std::string of_refusal(bool held_too, TimePoint now) const;
  /// Why the lease could not be renewed: those that owe an answer, or have no key of ours any more.
  std::string of_renewal(TimePoint now) const;
  /// Those that did not answer the release, or could not do it.
  std::string of_release() const;

 private:
  std::string of_one(std::size_t server, bool held_too, TimePoint now) const;

  const core::Lease& lease_;
  const std::vector<std::string>& servers_;
  const Pending pending_;
};

}  // namespace redlock::report
