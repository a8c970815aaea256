#include "support/network/fault_proxy.h"

#include <poll.h>
#include <sys/socket.h>

#include <chrono>
#include <cstdlib>
#include <string_view>
#include <thread>

#include "base/assert.h"
#include "support/servers/fake_redis.h"

namespace redlock::test {
namespace {

/// Blocking RESP2 I/O on a socket.
class RespSocket {
 public:
  explicit RespSocket(UniqueFd fd) : fd_(std::move(fd)) { set_tcp_nodelay(fd_.get()); }

  /// The bytes of the next value; nullopt on EOF or error.
  std::optional<std::string> read() {
    std::size_t size = 0;
    for (long values = 1; values > 0; --values) {
      while (input_.find('\n', size) == std::string::npos) {
        if (!receive()) return std::nullopt;
      }
      const char type = input_[size];
      const long length = std::atol(&input_[size + 1]);
      size = input_.find('\n', size) + 1;
      if (type == '*' && length > 0) values += length;
      if (type == '$' && length >= 0) size += static_cast<std::size_t>(length) + 2;
    }
    while (input_.size() < size) {
      if (!receive()) return std::nullopt;
    }
    std::string value = input_.substr(0, size);
    input_.erase(0, size);
    return value;
  }

  /// The next read() detects an error.
  void write(const std::string& bytes) {
    ::send(fd_.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
  }

 private:
  bool receive() {
    char bytes[16384];
    const ssize_t got = ::recv(fd_.get(), bytes, sizeof bytes, 0);
    if (got > 0) input_.append(bytes, static_cast<std::size_t>(got));
    return got > 0;
  }

  UniqueFd fd_;
  std::string input_;
};

bool is_pubsub_message(const std::string& value) {
  return value.starts_with("*3\r\n" + resp::bulk("message"));
}

/// Whether the digits in [begin, end) are a whole RESP value or the end of HOST:PORT.
bool is_port_position(const std::string& text, std::size_t begin, std::size_t end) {
  return begin > 0 && (text[begin - 1] == ':' || text[begin - 1] == '\n') &&
         (end == text.size() || std::string_view("\r@,/").contains(text[end]));
}

}  // namespace

FaultProxy::FaultProxy(const std::vector<RedisServer*>& servers) {
  for (const RedisServer* server : servers) {
    routes_.push_back({.target = server->port(), .listener = listen_on_loopback()});
  }
}

std::string FaultProxy::with_proxy_ports(std::string text) const {
  for (const Route& route : routes_) {
    const std::string from = std::to_string(route.target);
    const std::string to = std::to_string(route.listener.port);
    RR_ASSERT(from.size() == to.size());  // the lengths of bulk strings must not change
    for (auto at = text.find(from); at != std::string::npos; at = text.find(from, at + 1)) {
      if (is_port_position(text, at, at + from.size())) text.replace(at, from.size(), to);
    }
  }
  return text;
}

ProcessResult FaultProxy::run(const Launch& client, const RequestFault& fault) {
  fault_ = fault;
  std::vector<pollfd> listeners;
  for (Route& route : routes_) {
    route.requests.clear();
    listeners.push_back({route.listener.fd.get(), POLLIN, 0});
  }
  // Destroyed after `process`, whose end closes the connections.
  std::vector<std::jthread> connections;
  Run process = client.start();
  const auto deadline = std::chrono::steady_clock::now() + kWaitTimeout;
  while (std::chrono::steady_clock::now() < deadline) {
    const bool ended = process.ended();
    if (::poll(listeners.data(), listeners.size(), ended ? 0 : 1) == 0 && ended) break;
    for (std::size_t i = 0; i < listeners.size(); ++i) {
      if (listeners[i].revents == 0) continue;
      const int fd = ::accept4(listeners[i].fd, nullptr, nullptr, SOCK_CLOEXEC);
      connections.emplace_back([this, fd, i] { serve(UniqueFd(fd), i); });
    }
  }
  return process.wait();
}

std::optional<RequestFault::Kind> FaultProxy::record(std::size_t server,
                                                     const std::vector<std::string>& command) {
  constexpr std::size_t kMaxArgumentSize = 60;
  std::string text;
  for (const std::string& arg : command) text += arg.size() > kMaxArgumentSize ? "... " : arg + " ";
  const std::scoped_lock lock(mutex_);
  const std::size_t index = routes_[server].requests.size();
  routes_[server].requests.push_back(text);
  const bool persists = fault_.kind == RequestFault::Kind::loading;
  const bool due = persists ? index >= fault_.request : index == fault_.request;
  return due && fault_.servers.contains(server) ? std::optional(fault_.kind) : std::nullopt;
}

void FaultProxy::serve(UniqueFd client, std::size_t server) {
  using Kind = RequestFault::Kind;
  RespSocket downstream(std::move(client));
  RespSocket upstream(connect_to_loopback(routes_[server].target));
  bool stalled = false;
  while (const std::optional<std::string> request = downstream.read()) {
    std::string unparsed = *request;
    const std::optional<Kind> fault = record(server, consume_command(unparsed).value());
    if (fault == Kind::close) return;
    stalled = stalled || fault == Kind::timeout;
    if (stalled) continue;
    if (fault == Kind::error || fault == Kind::loading) {
      downstream.write(resp::error(fault == Kind::error ? "ERR injected" : "LOADING injected"));
      continue;
    }
    upstream.write(*request);
    std::optional<std::string> reply = upstream.read();
    // Messages may precede the reply. A cluster also delivers those published on other nodes.
    while (reply && is_pubsub_message(*reply)) {
      downstream.write(*reply);
      reply = upstream.read();
    }

    if (!reply || fault == Kind::lost_reply) return;
    downstream.write(with_proxy_ports(*reply));
  }
}

}  // namespace redlock::test
