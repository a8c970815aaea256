// Resolves host names, and fetches passwords from a file or a command. Both may block, so they run
// in child processes. Connections share the results through a LookupCache.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/result.h"
#include "base/time.h"
#include "os/event_loop.h"
#include "os/signals.h"
#include "redis/endpoint.h"
#include "redis/password_source.h"

namespace redlock::redis {

/// Starts lookups without blocking. Each `done` is called at most once, later, from the event loop.
class Lookups {
 public:
  /// A running lookup. Destroying it, which `done` may do, cancels it.
  struct Lookup {
    virtual ~Lookup() = default;
  };
  using Addresses = std::function<void(Result<std::vector<Address>>)>;
  using Password = std::function<void(Result<std::string>)>;

  virtual ~Lookups() = default;

  /// Resolves the name `host`. `done` gets at least one address, or an error that names the host.
  virtual std::unique_ptr<Lookup> resolve(const std::string& host, std::uint16_t port,
                                          Addresses done) = 0;
  /// Fetches the current password. An error never contains any part of it.
  virtual std::unique_ptr<Lookup> fetch_password(Password done) = 0;
};

/// Runs lookups in short-lived child processes, so that an unresponsive name server, a hung disk or
/// a slow command cannot block the event loop.
class ForkedLookups : public Lookups {
 public:
  /// This object must outlive its lookups, and `loop` must outlive this object. The password
  /// command starts with the signal state in `signals`, except for SIGTTIN and SIGTTOU: it fails if
  /// it reads the terminal or changes its settings.
  ForkedLookups(os::EventLoop& loop, PasswordSource password, const os::InheritedSignals& signals)
      : loop_(loop), password_(std::move(password)), signals_(signals) {}

  /// resolve() and fetch_password() fork, except for a name in the hosts file. Destroying a lookup
  /// kills the child's process group and reaps the child.
  std::unique_ptr<Lookup> resolve(const std::string& host, std::uint16_t port,
                                  Addresses done) override;
  std::unique_ptr<Lookup> fetch_password(Password done) override;

  const std::vector<pid_t>& children() const { return children_; }

 private:
  os::EventLoop& loop_;
  const PasswordSource password_;
  const os::InheritedSignals signals_;
  std::vector<pid_t> children_;
};

/// A registered callback of a lookup. Resetting it cancels the callback, but not the lookup.
using Subscription = std::shared_ptr<void>;

/// Looks up one value, such as the addresses of one host. Concurrent requests share one lookup.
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
  /// Whether last() should be used instead of a new lookup, because its lookup was slow and recent.
  bool is_reusable() const { return os::EventLoop::now() < reusable_until_; }
  /// The total duration of the lookups that have succeeded since the last call.
  Duration take_elapsed() { return std::exchange(elapsed_, Duration()); }

 private:
  void finish(const Result<T>& result);

  const Start start_;
  const Duration timeout_;
  os::Alarm alarm_;
  std::unique_ptr<Lookups::Lookup> running_;
  TimePoint started_at_;
  Duration elapsed_;
  std::vector<std::weak_ptr<Done>> subscribers_;
  std::optional<T> last_;
  TimePoint reusable_until_ = TimePoint::past();
};

/// Shares DNS lookups and password fetches between the connections of a run. A lookup outlives the
/// connection that started it, so a slow one completes even if the timeouts of a lease are shorter.
class LookupCache {
 public:
  /// `loop` and `lookups` must outlive it. `timeout` limits each lookup.
  LookupCache(os::EventLoop& loop, Lookups& lookups, Duration timeout);

  /// addresses() and password() return references that stay valid for the life of the cache.
  SharedLookup<std::vector<Address>>& addresses(const Endpoint& endpoint);
  SharedLookup<std::string>& password() { return password_; }
  /// The sum of SharedLookup::take_elapsed(). Concurrent lookups each count in full.
  Duration take_elapsed();

 private:
  os::EventLoop& loop_;
  Lookups& lookups_;
  const Duration timeout_;
  std::map<std::string, SharedLookup<std::vector<Address>>> addresses_;
  SharedLookup<std::string> password_;
};

std::string dns_timeout_text(const std::string& host);
std::string password_timeout_text(Duration waited);

}  // namespace redlock::redis
