// A TCP proxy on loopback that injects network faults between clients and one server.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "base/unique_fd.h"
#include "support/base/wait.h"

namespace redlock::test {

/// Runs in its own thread until destroyed. A mode change applies to new and existing connections
/// once the call returns. Data already queued is still delivered, even if its sender disconnects.
class Proxy {
 public:
  explicit Proxy(std::uint16_t target);
  Proxy(const Proxy&) = delete;
  Proxy& operator=(const Proxy&) = delete;
  ~Proxy();

  std::uint16_t port() const { return port_; }
  /// HOST:PORT, as in redlock-run's messages.
  std::string name() const;
  std::string url() const;

  /// Forwards immediately (the initial mode). Resets connections from which bytes were discarded.
  void pass();
  /// Forwards with a delay in each direction.
  void delay(milliseconds duration);
  /// Accepts connections but does not read, like a partition: the data arrives after it ends.
  void freeze();
  /// Accepts connections and discards all data.
  void drop_all();
  /// Forwards requests and discards replies.
  void drop_replies();
  /// Resets existing and new connections.
  void refuse();

 private:
  enum class Mode { pass, delay, freeze, drop_all, drop_replies, refuse };
  struct Flow;
  struct Link;
  struct Settings {
    Mode mode = Mode::pass;
    milliseconds delay{0};
    std::uint64_t serial = 0;
  };

  void set_mode(Mode mode, milliseconds delay = milliseconds(0));
  void serve();
  void apply(const Settings& settings);
  void accept_client();
  void poll_once();
  void move(Flow& flow, bool readable, bool is_reply);
  bool should_read(const Flow& flow) const;
  int timeout() const;

  const std::uint16_t target_;
  UniqueFd listener_;
  UniqueFd wake_;
  std::uint16_t port_ = 0;

  mutable std::mutex mutex_;
  Settings requested_;
  std::uint64_t applied_serial_ = 0;
  bool stop_ = false;

  // Accessed only by the proxy thread.
  Settings current_;
  std::vector<std::unique_ptr<Link>> links_;
  std::thread thread_;
};

}  // namespace redlock::test
