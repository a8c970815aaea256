// A scripted RESP server on loopback, for replies that a real server rarely or never sends.
#pragma once

#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

namespace redlock::test {

/// The response to one command.
struct FakeResponse {
  std::string bytes;   ///< sent verbatim; may be empty
  bool close = false;  ///< close the connection afterwards
};

/// Runs in its own thread until destroyed.
class FakeRedis {
 public:
  using Command = std::vector<std::string>;
  /// Called in the server's thread, for one command at a time.
  using Script = std::function<FakeResponse(const Command&)>;

  explicit FakeRedis(Script script);
  FakeRedis(const FakeRedis&) = delete;
  FakeRedis& operator=(const FakeRedis&) = delete;
  ~FakeRedis();

  std::uint16_t port() const { return port_; }
  /// redis://USERINFO@127.0.0.1:PORT PATH
  std::string url(const std::string& userinfo = "", const std::string& path = "") const;
  /// Everything received so far, over all connections.
  std::vector<Command> commands() const;
  /// How many connections were accepted so far.
  std::size_t connections() const;

 private:
  struct Client;

  void serve();
  void accept_client(std::vector<Client>& clients);
  bool serve_client(Client& client);

  Script script_;
  int listener_ = -1;
  int stop_ = -1;
  std::uint16_t port_ = 0;
  mutable std::mutex mutex_;
  std::vector<Command> commands_;
  std::size_t connections_ = 0;
  std::thread thread_;
};

/// Consumes the first command in `buffer`; nullopt if it is incomplete.
std::optional<FakeRedis::Command> consume_command(std::string& buffer);

/// RESP encoders.
namespace resp {
std::string ok();
std::string error(const std::string& text);
std::string integer(std::int64_t value);
std::string bulk(const std::string& text);
std::string nil();
std::string array(const std::vector<std::string>& elements);
}  // namespace resp

}  // namespace redlock::test
