// Shares DNS lookups and password fetches between the connections of a run. A lookup outlives the
// connection that started it, so a slow one completes even if the timeouts of a lease are shorter.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "base/time.h"
#include "os/event_loop.h"
#include "redis/endpoint.h"
#include "redis/lookups.h"

namespace redlock::redis {

/// Resetting it cancels the callback, but not the lookup.
using Subscription = std::shared_ptr<void>;

/// One value, for which at most one lookup runs at a time.
template <class T>
class SharedLookup {
 public:
  using Done = std::function<void(const Result<T>&)>;
  using Start = std::function<std::unique_ptr<Lookups::Lookup>(Done)>;

  /// A lookup that exceeds `timeout` is cancelled and fails with `timed_out`.
  SharedLookup(os::EventLoop& loop, Start start, Duration timeout, Error timed_out);

  /// Starts a lookup or joins the running one. `done` is called once, from the event loop.
  [[nodiscard]] Subscription request(Done done);
  /// The result of the last successful lookup.
  const std::optional<T>& last() const { return last_; }
  /// Whether last() should be used without a new lookup: it was slow to get, and is recent.
  bool is_reusable() const { return os::EventLoop::now() < reusable_until_; }

 private:
  void finish(const Result<T>& result);

  const Start start_;
  const Duration timeout_;
  os::Alarm alarm_;
  std::unique_ptr<Lookups::Lookup> running_;
  TimePoint started_at_;
  std::vector<std::weak_ptr<Done>> subscribers_;
  std::optional<T> last_;
  TimePoint reusable_until_ = TimePoint::past();
};

class LookupCache {
 public:
  /// `loop` and `lookups` must outlive it. `timeout` limits each lookup.
  LookupCache(os::EventLoop& loop, Lookups& lookups, Duration timeout);

  /// The references stay valid for the life of the cache.
  SharedLookup<std::vector<Address>>& addresses(const Endpoint& endpoint);
  SharedLookup<std::string>& password() { return password_; }

 private:
  os::EventLoop& loop_;
  Lookups& lookups_;
  const Duration timeout_;
  std::map<std::string, SharedLookup<std::vector<Address>>> addresses_;
  SharedLookup<std::string> password_;
};

/// The messages for lookups that take too long.
std::string dns_timeout_text(const std::string& host);
std::string password_timeout_text(Duration waited);

}  // namespace redlock::redis
