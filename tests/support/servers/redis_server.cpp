#include "support/servers/redis_server.h"
#include "support/runner/machine.h"

#include <arpa/inet.h>
#include <doctest/doctest.h>
#include <fcntl.h>
#include <hiredis/hiredis.h>
#include <netinet/in.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <sstream>

#include "support/base/wait.h"
#include "support/processes/process.h"

namespace redlock::test {
namespace {

constexpr int kStartAttempts = 10;

int bind_loopback(std::uint16_t& port) {
  const int fd = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = ::htonl(INADDR_LOOPBACK);
  socklen_t length = sizeof address;
  auto* generic = reinterpret_cast<sockaddr*>(&address);
  REQUIRE(fd >= 0);
  REQUIRE(::bind(fd, generic, length) == 0);
  REQUIRE(::getsockname(fd, generic, &length) == 0);
  port = ::ntohs(address.sin_port);

  // This lets a server bind the port by its number. The kernel still skips it when it selects one.
  const int on = 1;
  REQUIRE(::setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0);
  return fd;
}

Reply converted(const redisReply& raw) {
  Reply reply;
  switch (raw.type) {
    case REDIS_REPLY_NIL:
      reply.kind = Reply::Kind::nil;
      break;
    case REDIS_REPLY_INTEGER:
      reply.kind = Reply::Kind::integer;
      reply.integer = raw.integer;
      break;
    case REDIS_REPLY_ARRAY:
      reply.kind = Reply::Kind::array;
      for (std::size_t i = 0; i < raw.elements; ++i) {
        reply.elements.push_back(converted(*raw.element[i]));
      }
      break;
    case REDIS_REPLY_ERROR:
      reply.kind = Reply::Kind::error;
      reply.text.assign(raw.str, raw.len);
      break;
    default:
      reply.kind = Reply::Kind::text;
      reply.text.assign(raw.str, raw.len);
  }
  return reply;
}

Reply send_command(redisContext* connection, const std::vector<std::string>& args) {
  std::vector<const char*> pointers;
  std::vector<std::size_t> lengths;
  for (const std::string& arg : args) {
    pointers.push_back(arg.data());
    lengths.push_back(arg.size());
  }
  void* raw_reply = ::redisCommandArgv(connection, static_cast<int>(args.size()), pointers.data(),
                                       lengths.data());
  if (raw_reply == nullptr) return {};
  Reply reply = converted(*static_cast<redisReply*>(raw_reply));
  ::freeReplyObject(raw_reply);
  return reply;
}

}  // namespace

ReservedPort::ReservedPort() {
  fd_ = bind_loopback(number_);
}
ReservedPort::~ReservedPort() {
  ::close(fd_);
}

void RedisServer::ContextDeleter::operator()(redisContext* context) const {
  ::redisFree(context);
}

RedisServer::RedisServer(Options options) : options_(std::move(options)), port_(options_.port) {
  if (port_ == 0) port_ = reserved_port_.emplace().number();
  require_start();
}

RedisServer::~RedisServer() {
  terminate(SIGKILL);
}

void RedisServer::require_start() {
  // A child that a killed server has just forked may still have its listening socket.
  for (int attempt = 0; attempt < kStartAttempts; ++attempt) {
    if (launch()) return;
  }
  FAIL("redis-server did not start: " << read_file(directory_.file("log")));
}

/// Writes the configuration file, which Sentinel rewrites at run time, and returns its path.
std::string RedisServer::sentinel_file() const {
  std::string text = "port " + std::to_string(port_) + "\nbind 127.0.0.1\nprotected-mode no\n" +
                     "unixsocket " + directory_.file("socket") + "\ndir " + directory_.path() +
                     "\nlogfile " + directory_.file("log") + "\n";
  if (!options_.password.empty()) text += "requirepass " + options_.password + "\n";
  for (const std::string& line : options_.sentinel) text += line + "\n";
  return directory_.write("sentinel.conf", text);
}

std::vector<std::string> RedisServer::command_line() const {
  std::vector<std::string> args = options_.under;
  const char* const program = std::getenv("RR_REDIS_SERVER");
  args.emplace_back(program == nullptr ? "redis-server" : program);
  if (!options_.sentinel.empty()) {
    args.insert(args.end(), {sentinel_file(), "--sentinel"});
    return args;
  }
  args.insert(args.end(), {"--port", std::to_string(port_), "--bind"});
  args.append_range(options_.addresses);
  const auto option = [&args](const std::string& name, const std::string& value) {
    args.push_back("--" + name);
    args.push_back(value);
  };
  option("unixsocket", directory_.file("socket"));
  option("protected-mode", "no");  // would reject clients in other network namespaces
  option("save", "");
  option("appendonly", options_.persistent ? "yes" : "no");
  option("appendfsync", "always");
  option("dir", directory_.path());
  option("logfile", directory_.file("log"));
  if (!options_.password.empty()) option("requirepass", options_.password);
  args.append_range(options_.arguments);
  return args;
}

bool RedisServer::launch() {
  connection_.reset();
  std::vector<std::string> argv = command_line();
  std::vector<char*> pointers;
  for (std::string& each : argv) pointers.push_back(each.data());
  pointers.push_back(nullptr);

  const pid_t parent = ::getpid();
  pid_ = ::fork();
  REQUIRE(pid_ >= 0);
  if (pid_ == 0) {
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (::getppid() != parent) ::_exit(99);
    ::setsid();  // Ctrl-C on the test runner must not reach the server
    const int null = ::open("/dev/null", O_RDWR);
    for (const int number : {0, 1, 2}) ::dup2(null, number);
    ::close_range(3, ~0U, 0);
    ::execvp(pointers[0], pointers.data());
    ::_exit(99);
  }
  // The server exits if another process is listening on the port. Compare the pid, so
  // that a reply from a different server is not accepted.
  bool dead = false;
  const bool ready = wait_until([this, &dead] {
    dead = ::waitpid(pid_, nullptr, WNOHANG) == pid_;
    if (dead) return true;
    // INFO also works while the dataset is still loading.
    return info("server", "process_id") == std::to_string(pid_) &&
           (!options_.sentinel.empty() || info("persistence", "loading") == "0");
  });
  if (dead) pid_ = -1;
  if (!ready) terminate(SIGKILL);
  return ready && !dead;
}

void RedisServer::terminate(int signal) {
  connection_.reset();
  if (pid_ <= 0) return;
  record_child_delay(pid_);
  ::kill(pid_, signal);
  if (signal != SIGKILL) ::kill(pid_, SIGCONT);
  const auto reaped = [this] { return ::waitpid(pid_, nullptr, WNOHANG) != 0; };
  if (!wait_until(reaped)) {
    ::kill(pid_, SIGKILL);
    (void)wait_until(reaped);
  }
  pid_ = -1;
}

std::string RedisServer::name() const {
  return options_.addresses.front() + ":" + std::to_string(port_);
}

std::string RedisServer::url() const {
  return "redis://" + name();
}

std::string RedisServer::socket_url() const {
  return "unix://" + directory_.file("socket");
}

std::string RedisServer::url(const std::string& userinfo, const std::string& path) const {
  const std::string prefix = userinfo.empty() ? "" : userinfo + "@";
  return "redis://" + prefix + name() + path;
}

void RedisServer::pause() {
  ::kill(pid_, SIGSTOP);
  REQUIRE(wait_until([this] {
    const auto stat = process_stat(pid_);
    return stat && stat->state == 'T';
  }));
}

std::int64_t RedisServer::pause_and_get_expiry(const std::string& key) {
  constexpr milliseconds kWritePause{1'000};
  const Stopwatch watch;
  REQUIRE(command({"CLIENT", "PAUSE", std::to_string(kWritePause.count()), "WRITE"}).text == "OK");
  const milliseconds expiry(command({"PEXPIRETIME", key}).integer);
  pause();
  REQUIRE(watch.elapsed() < kWritePause);
  REQUIRE(expiry.count() > 0);

  const std::chrono::nanoseconds left =
      expiry - std::chrono::system_clock::now().time_since_epoch();
  return boottime_ns() + left.count();
}

void RedisServer::resume() {
  ::kill(pid_, SIGCONT);
}
void RedisServer::kill9() {
  terminate(SIGKILL);
}
void RedisServer::stop() {
  terminate(SIGTERM);
}

void RedisServer::restart() {
  REQUIRE(pid_ == -1);
  require_start();
}

void RedisServer::restart_empty() {
  // Remove the AOF including its rewrites. Older versions use a file instead of a directory.
  for (const char* name : {"appendonlydir", "appendonly.aof"}) {
    std::filesystem::remove_all(directory_.file(name));
  }
  restart();
}

void RedisServer::restart_empty_with(const std::vector<std::string>& arguments) {
  const std::vector<std::string> usual = options_.arguments;
  options_.arguments.append_range(arguments);
  restart_empty();
  options_.arguments = usual;
}

void RedisServer::pause_clients(milliseconds duration) {
  REQUIRE(command({"CLIENT", "PAUSE", std::to_string(duration.count()), "ALL"}).text == "OK");
}

void RedisServer::disconnect_clients() {
  for (const char* type : {"normal", "pubsub"}) {
    REQUIRE(command({"CLIENT", "KILL", "TYPE", type, "SKIPME", "yes"}).kind ==
            Reply::Kind::integer);
  }
}

bool RedisServer::connect() {
  const timeval limit{10, 0};
  // Use the Unix socket, which injected network faults do not affect.
  connection_.reset(::redisConnectUnixWithTimeout(directory_.file("socket").c_str(), limit));
  if (!connection_ || connection_->err != 0) {
    connection_.reset();
    return false;
  }
  ::fcntl(connection_->fd, F_SETFD, FD_CLOEXEC);
  ::redisSetTimeout(connection_.get(), limit);
  if (!options_.password.empty()) send_command(connection_.get(), {"AUTH", options_.password});
  return true;
}

Reply RedisServer::command(const std::vector<std::string>& args) {
  for (int attempt = 0; attempt < 2; ++attempt) {
    if (!connection_ && !connect()) return {};
    Reply reply = send_command(connection_.get(), args);
    if (reply.kind != Reply::Kind::none) return reply;
    connection_.reset();
  }
  return {};
}

std::optional<std::string> RedisServer::get(const std::string& key) {
  const Reply reply = command({"GET", key});
  if (reply.kind != Reply::Kind::text) return std::nullopt;
  return reply.text;
}

void RedisServer::set(const std::string& key, const std::string& value) {
  REQUIRE(command({"SET", key, value}).text == "OK");
}

void RedisServer::set_px(const std::string& key, const std::string& value, long long ms) {
  REQUIRE(command({"SET", key, value, "PX", std::to_string(ms)}).text == "OK");
}

void RedisServer::del(const std::string& key) {
  command({"DEL", key});
}
bool RedisServer::exists(const std::string& key) {
  return command({"EXISTS", key}).integer == 1;
}
long long RedisServer::pttl(const std::string& key) {
  return command({"PTTL", key}).integer;
}

std::vector<std::string> RedisServer::keys() {
  std::vector<std::string> names;
  const Reply reply = command({"KEYS", "*"});
  REQUIRE(reply.kind == Reply::Kind::array);
  for (const Reply& each : reply.elements) names.push_back(each.text);
  std::sort(names.begin(), names.end());
  return names;
}

long long RedisServer::calls(const std::string& command_name) {
  const std::string stats = info("commandstats", "cmdstat_" + command_name);
  const std::size_t at = stats.find("calls=");
  return at == std::string::npos ? 0 : std::atoll(stats.c_str() + at + 6);
}

long long RedisServer::script_calls() {
  return calls("eval") + calls("evalsha") + calls("fcall");
}

void RedisServer::reset_counters() {
  command({"CONFIG", "RESETSTAT"});
}

std::string RedisServer::info(const std::string& section, const std::string& field) {
  std::istringstream lines(command({"INFO", section}).text);
  for (std::string line; std::getline(lines, line);) {
    if (!line.empty() && line.back() == '\r') line.pop_back();
    if (line.rfind(field + ":", 0) == 0) return line.substr(field.size() + 1);
  }
  return {};
}

std::size_t RedisServer::online_replicas() {
  const std::string section = command({"INFO", "replication"}).text;
  const std::string mark = "state=online";
  std::size_t count = 0;
  for (auto at = section.find(mark); at != std::string::npos; at = section.find(mark, at + 1)) {
    ++count;
  }
  return count;
}

long long RedisServer::other_clients() {
  return std::atoll(info("clients", "connected_clients").c_str()) - 1;
}

}  // namespace redlock::test
