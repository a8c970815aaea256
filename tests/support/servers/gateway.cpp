#include "support/servers/gateway.h"

#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <set>
#include <utility>

#include "base/assert.h"
#include "support/network/loopback.h"

namespace redlock::test {
namespace {

/// Returns false on EOF or error.
bool read_some(int fd, std::string& text) {
  char bytes[4096];
  const ssize_t got = ::recv(fd, bytes, sizeof bytes, 0);
  if (got > 0) text.append(bytes, static_cast<std::size_t>(got));
  return got > 0;
}

void write_all(int fd, const std::string& text) {
  for (std::size_t done = 0; done < text.size();) {
    const ssize_t sent = ::send(fd, text.data() + done, text.size() - done, MSG_NOSIGNAL);
    if (sent <= 0) return;  // the next read detects the error
    done += static_cast<std::size_t>(sent);
  }
}

std::string encoded(const Gateway::Command& command) {
  std::vector<std::string> args;
  args.reserve(command.size());
  for (const std::string& arg : command) args.push_back(resp::bulk(arg));
  return resp::array(args);
}

}  // namespace

struct Gateway::Link {
  UniqueFd client;
  UniqueFd server;
  /// Client input that has not been parsed yet.
  std::string input = {};
};

Gateway::Gateway(std::uint16_t target, Rule rule)
    : target_(target), rule_(std::move(rule)), stop_(::eventfd(0, EFD_CLOEXEC)) {
  LoopbackListener listener = listen_on_loopback();
  listener_ = std::move(listener.fd);
  port_ = listener.port;
  thread_ = std::thread([this] { serve(); });
}

Gateway::~Gateway() {
  const std::uint64_t one = 1;
  RR_ASSERT(::write(stop_.get(), &one, sizeof one) == sizeof one);
  thread_.join();
}

std::string Gateway::url() const {
  return "redis://127.0.0.1:" + std::to_string(port_);
}

Gateway::Command Gateway::failing_command(const std::string& error) {
  return {"EVAL", "return redis.error_reply(ARGV[1])", "0", error};
}

std::optional<Gateway::Command> Gateway::use_last_hash_tag(const Command& command, bool) {
  if (command.front() != "EVAL") return command;
  std::set<std::string> tags;
  for (std::size_t i = 0; i < std::stoul(command[2]); ++i) {
    const std::string& key = command[3 + i];
    const std::size_t close = key.rfind('}');
    const std::size_t open = close == std::string::npos ? close : key.rfind('{', close);
    tags.insert(open == std::string::npos ? key : key.substr(open + 1, close - open - 1));
  }
  if (tags.size() <= 1) return command;
  return failing_command("CROSSSLOT Keys in request don't hash to the same slot");
}

void Gateway::serve() {
  std::vector<Link> links;
  while (true) {
    std::vector<pollfd> polled = {{stop_.get(), POLLIN, 0}, {listener_.get(), POLLIN, 0}};
    for (const Link& link : links) {
      polled.push_back({link.client.get(), POLLIN, 0});
      polled.push_back({link.server.get(), POLLIN, 0});
    }
    RR_ASSERT(::poll(polled.data(), polled.size(), -1) > 0);
    if (polled[0].revents != 0) return;
    for (std::size_t i = 0; i < links.size(); ++i) {
      Link& link = links[i];
      std::string replies;
      bool connected = true;
      if (polled[3 + 2 * i].revents != 0) connected = read_some(link.server.get(), replies);
      write_all(link.client.get(), replies);
      if (connected && polled[2 + 2 * i].revents != 0) connected = forward_commands(link);
      if (!connected) link.client.reset();
    }
    std::erase_if(links, [](const Link& link) { return !link.client; });
    if (polled[1].revents != 0) accept_client(links);
  }
}

void Gateway::accept_client(std::vector<Link>& links) const {
  UniqueFd client(::accept4(listener_.get(), nullptr, nullptr, SOCK_CLOEXEC));
  set_tcp_nodelay(client.get());
  UniqueFd server = connect_to_loopback(target_);
  if (server) links.push_back({.client = std::move(client), .server = std::move(server)});
}

/// Returns false if the connection should be closed.
bool Gateway::forward_commands(Link& link) const {
  if (!read_some(link.client.get(), link.input)) return false;
  while (const auto command = consume_command(link.input)) {
    const std::optional<Command> replacement = rule_(*command, !link.input.empty());
    if (!replacement) return false;
    write_all(link.server.get(), encoded(*replacement));
  }
  return true;
}

}  // namespace redlock::test
