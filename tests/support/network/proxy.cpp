#include "support/network/proxy.h"

#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <deque>
#include <utility>

#include "base/assert.h"
#include "support/network/loopback.h"

namespace redlock::test {
namespace {

/// Closes the connection with RST instead of FIN.
void close_with_reset(UniqueFd& fd) {
  if (!fd) return;
  const linger now{1, 0};
  ::setsockopt(fd.get(), SOL_SOCKET, SO_LINGER, &now, sizeof now);
  fd.reset();
}

std::int64_t now_ms() {
  return boottime_ns() / 1'000'000;
}

}  // namespace

/// One direction of one connection.
struct Proxy::Flow {
  struct Chunk {
    std::int64_t due = 0;
    std::string bytes;
  };

  UniqueFd* from = nullptr;
  UniqueFd* to = nullptr;
  std::deque<Chunk> queue;
  bool source_ended = false;
  bool ended = false;      ///< EOF was forwarded, after all queued data
  bool lost_data = false;  ///< some bytes were discarded
};

struct Proxy::Link {
  UniqueFd client;
  UniqueFd server;
  Flow requests{.from = &client, .to = &server, .queue = {}};
  Flow replies{.from = &server, .to = &client, .queue = {}};

  bool is_closed() const { return !client || !server || (requests.ended && replies.ended); }
  void reset() {
    close_with_reset(client);
    close_with_reset(server);
  }
};

Proxy::Proxy(std::uint16_t target)
    : target_(target), wake_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {
  LoopbackListener listener = listen_on_loopback(SOCK_NONBLOCK);
  listener_ = std::move(listener.fd);
  port_ = listener.port;
  thread_ = std::thread([this] { serve(); });
}

Proxy::~Proxy() {
  {
    const std::lock_guard lock(mutex_);
    stop_ = true;
  }
  const std::uint64_t one = 1;
  RR_ASSERT(::write(wake_.get(), &one, sizeof one) == sizeof one);
  thread_.join();
}

std::string Proxy::name() const {
  return "127.0.0.1:" + std::to_string(port_);
}
std::string Proxy::url() const {
  return "redis://" + name();
}

void Proxy::pass() {
  set_mode(Mode::pass);
}
void Proxy::delay(milliseconds duration) {
  set_mode(Mode::delay, duration);
}
void Proxy::freeze() {
  set_mode(Mode::freeze);
}
void Proxy::drop_all() {
  set_mode(Mode::drop_all);
}
void Proxy::drop_replies() {
  set_mode(Mode::drop_replies);
}
void Proxy::refuse() {
  set_mode(Mode::refuse);
}

void Proxy::set_mode(Mode mode, milliseconds delay) {
  std::uint64_t serial = 0;
  {
    const std::lock_guard lock(mutex_);
    serial = requested_.serial + 1;
    requested_ = {mode, delay, serial};
  }
  const std::uint64_t one = 1;
  RR_ASSERT(::write(wake_.get(), &one, sizeof one) == sizeof one);
  RR_ASSERT(wait_until([this, serial] {
    const std::lock_guard lock(mutex_);
    return applied_serial_ == serial;
  }));
}

void Proxy::serve() {
  while (true) {
    poll_once();
    std::uint64_t ignored = 0;
    static_cast<void>(::read(wake_.get(), &ignored, sizeof ignored) < 0);
    const std::lock_guard lock(mutex_);
    if (stop_) return;
    if (applied_serial_ == requested_.serial) continue;
    apply(requested_);
    applied_serial_ = requested_.serial;
  }
}

void Proxy::apply(const Settings& settings) {
  current_ = settings;
  for (const auto& link : links_) {
    const bool lost_data = link->requests.lost_data || link->replies.lost_data;
    const bool discarding = current_.mode == Mode::drop_all || current_.mode == Mode::drop_replies;
    if (current_.mode == Mode::refuse || (lost_data && !discarding)) link->reset();
  }
}

void Proxy::accept_client() {
  auto link = std::make_unique<Link>();
  link->client.reset(::accept4(listener_.get(), nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK));
  if (!link->client) return;
  if (current_.mode != Mode::refuse) link->server = connect_to_loopback(target_);
  if (!link->server) {
    link->reset();
    return;
  }
  set_tcp_nodelay(link->client.get());
  links_.push_back(std::move(link));
}

bool Proxy::should_read(const Flow& flow) const {
  return current_.mode != Mode::freeze && !flow.source_ended;
}

/// Runs one iteration of the event loop.
void Proxy::poll_once() {
  std::vector<pollfd> polled = {{wake_.get(), POLLIN, 0}, {listener_.get(), POLLIN, 0}};
  const auto interest = [this](const Flow& flow) {
    // Use fd -1, not an empty event mask: poll() would keep reporting errors.
    return pollfd{should_read(flow) ? flow.from->get() : -1, POLLIN, 0};
  };
  for (const auto& link : links_) {
    polled.push_back(interest(link->requests));
    polled.push_back(interest(link->replies));
  }
  RR_ASSERT(::poll(polled.data(), polled.size(), timeout()) >= 0 || errno == EINTR);
  for (std::size_t i = 0; i < links_.size(); ++i) {
    Link& link = *links_[i];
    move(link.requests, polled[2 + 2 * i].revents != 0, false);
    if (!link.is_closed()) move(link.replies, polled[3 + 2 * i].revents != 0, true);
  }
  std::erase_if(links_, [](const auto& link) { return link->is_closed(); });
  if (polled[1].revents != 0) accept_client();
}

int Proxy::timeout() const {
  std::int64_t min_ms = 1'000;
  for (const auto& link : links_) {
    for (const Flow* flow : {&link->requests, &link->replies}) {
      if (!flow->queue.empty()) min_ms = std::min(min_ms, flow->queue.front().due - now_ms());
    }
  }
  return static_cast<int>(std::max<std::int64_t>(min_ms, 0));
}

/// Reads available data and forwards the chunks that are due.
void Proxy::move(Flow& flow, bool readable, bool is_reply) {
  if (readable) {
    std::array<char, 65536> bytes;
    const ssize_t got = ::recv(flow.from->get(), bytes.data(), bytes.size(), 0);
    const bool discard =
        current_.mode == Mode::drop_all || (current_.mode == Mode::drop_replies && is_reply);
    if (got == 0 || (got < 0 && errno != EAGAIN)) {
      flow.source_ended = true;
    } else if (got > 0 && discard) {
      flow.lost_data = true;
    } else if (got > 0) {
      flow.queue.push_back({now_ms() + current_.delay.count(),
                            std::string(bytes.data(), static_cast<std::size_t>(got))});
    }
  }
  while (!flow.queue.empty() && flow.queue.front().due <= now_ms()) {
    const std::string& bytes = flow.queue.front().bytes;
    // Test messages fit into the socket buffer, and errors from a closed peer do not matter.
    static_cast<void>(::send(flow.to->get(), bytes.data(), bytes.size(), MSG_NOSIGNAL));
    flow.queue.pop_front();
  }
  if (flow.source_ended && flow.queue.empty() && !flow.ended) {
    flow.ended = true;
    ::shutdown(flow.to->get(), SHUT_WR);
  }
}

}  // namespace redlock::test
