// Remembers how long an action has waited in vain for each node, so that its batches share one
// --connect-timeout. A silent node is still sent every batch, and is forgotten once it replies.
#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "base/time.h"
#include "redis/errors.h"

namespace redlock::client {

class SilentNodes {
 public:
  /// The time for each step of a silent node that has none left, or that no quorum needs.
  static constexpr Duration kMinTimeout = Duration::milliseconds(250);

  explicit SilentNodes(Duration timeout) : timeout_(timeout) {}

  bool contains(const std::string& node) const { return nodes_.contains(node); }

  /// What is left of the timeout for `node`.
  Duration timeout_of(const std::string& node) const {
    const auto silent = nodes_.find(node);
    if (silent == nodes_.end() || timeout_.is_infinite()) return timeout_;
    return std::min(timeout_, std::max(timeout_ - silent->second.waited, kMinTimeout));
  }

  /// Records the end of a query, whose last step has taken `waited`. Returns the failure to report:
  /// instead of a shortened timeout the first one, which names a time that the user can recognize.
  std::optional<redis::Failure> record(const std::string& node, Duration waited,
                                       std::optional<redis::Failure> failure) {
    if (!failure) nodes_.erase(node);
    if (!failure || failure->kind != redis::Failure::Kind::no_reply || waited < kMinTimeout)
      return failure;
    Silence& silence = nodes_.try_emplace(node, Silence{std::move(*failure)}).first->second;
    silence.waited = silence.waited + waited;
    return silence.failure;
  }

 private:
  struct Silence {
    redis::Failure failure;
    Duration waited = {};
  };

  Duration timeout_;
  /// By the name of the node. The Sentinels of a URL count as one node, named after the URL.
  std::map<std::string, Silence> nodes_;
};

}  // namespace redlock::client
