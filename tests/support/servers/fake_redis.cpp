#include "support/servers/fake_redis.h"

#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <optional>
#include <utility>

#include "base/assert.h"
#include "support/network/loopback.h"

namespace redlock::test {
namespace {

/// Consumes a length header such as "*2"; nullopt if the line is incomplete.
std::optional<std::size_t> consume_length(std::string_view& input, char type) {
  const std::size_t end = input.find("\r\n");
  if (end == std::string_view::npos) return std::nullopt;
  RR_ASSERT(input.front() == type);
  const std::string digits(input.substr(1, end - 1));
  input.remove_prefix(end + 2);
  return std::strtoul(digits.c_str(), nullptr, 10);
}

}  // namespace

std::optional<FakeRedis::Command> consume_command(std::string& buffer) {
  std::string_view input = buffer;
  FakeRedis::Command command;
  const auto count = consume_length(input, '*');
  if (!count) return std::nullopt;
  while (command.size() < *count) {
    const auto length = consume_length(input, '$');
    if (!length || input.size() < *length + 2) return std::nullopt;
    command.emplace_back(input.substr(0, *length));
    input.remove_prefix(*length + 2);
  }
  buffer.erase(0, buffer.size() - input.size());
  return command;
}

struct FakeRedis::Client {
  int fd = -1;
  std::string buffer;
};

FakeRedis::FakeRedis(Script script) : script_(std::move(script)), stop_(::eventfd(0, EFD_CLOEXEC)) {
  LoopbackListener listener = listen_on_loopback();
  listener_ = listener.fd.release();
  port_ = listener.port;
  thread_ = std::thread([this] { serve(); });
}

FakeRedis::~FakeRedis() {
  const std::uint64_t one = 1;
  RR_ASSERT(::write(stop_, &one, sizeof one) == sizeof one);
  thread_.join();
  ::close(listener_);
  ::close(stop_);
}

std::string FakeRedis::url(const std::string& userinfo, const std::string& path) const {
  return "redis://" + (userinfo.empty() ? "" : userinfo + "@") +
         "127.0.0.1:" + std::to_string(port_) + path;
}

std::vector<FakeRedis::Command> FakeRedis::commands() const {
  const std::lock_guard lock(mutex_);
  return commands_;
}

std::size_t FakeRedis::connections() const {
  const std::lock_guard lock(mutex_);
  return connections_;
}

void FakeRedis::serve() {
  std::vector<Client> clients;
  while (true) {
    std::vector<pollfd> polled = {{stop_, POLLIN, 0}, {listener_, POLLIN, 0}};
    for (const Client& client : clients) polled.push_back({client.fd, POLLIN, 0});
    RR_ASSERT(::poll(polled.data(), polled.size(), -1) > 0);
    if (polled[0].revents != 0) break;
    for (std::size_t i = 2; i < polled.size(); ++i) {
      Client& client = clients[i - 2];
      if (polled[i].revents == 0 || serve_client(client)) continue;
      ::close(client.fd);
      client.fd = -1;
    }
    std::erase_if(clients, [](const Client& client) { return client.fd < 0; });
    if (polled[1].revents != 0) accept_client(clients);
  }
  for (const Client& client : clients) ::close(client.fd);
}

void FakeRedis::accept_client(std::vector<Client>& clients) {
  const int fd = ::accept4(listener_, nullptr, nullptr, SOCK_CLOEXEC);
  RR_ASSERT(fd >= 0);
  set_tcp_nodelay(fd);
  clients.push_back({fd, ""});
  const std::lock_guard lock(mutex_);
  ++connections_;
}

/// Returns false if the connection should be closed.
bool FakeRedis::serve_client(Client& client) {
  char bytes[4096];
  const ssize_t got = ::recv(client.fd, bytes, sizeof bytes, 0);
  if (got <= 0) return false;
  client.buffer.append(bytes, static_cast<std::size_t>(got));
  while (const auto command = consume_command(client.buffer)) {
    {
      const std::lock_guard lock(mutex_);
      commands_.push_back(*command);
    }
    const FakeResponse response = script_(*command);
    ::send(client.fd, response.bytes.data(), response.bytes.size(), MSG_NOSIGNAL);
    if (response.close) return false;
  }
  return true;
}

namespace resp {

std::string ok() {
  return "+OK\r\n";
}
std::string error(const std::string& text) {
  return "-" + text + "\r\n";
}
std::string integer(std::int64_t value) {
  return ":" + std::to_string(value) + "\r\n";
}
std::string bulk(const std::string& text) {
  return "$" + std::to_string(text.size()) + "\r\n" + text + "\r\n";
}
std::string nil() {
  return "$-1\r\n";
}
std::string array(const std::vector<std::string>& elements) {
  std::string result = "*" + std::to_string(elements.size()) + "\r\n";
  for (const std::string& element : elements) result += element;
  return result;
}

}  // namespace resp

}  // namespace redlock::test
