// Lets a test skip hours or months: the clocks of all programs and the TTLs of all keys advance.
#pragma once

#include <algorithm>
#include <cstdint>
#include <ctime>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>
#include <vector>

#include "support/program/lock_run.h"
#include "support/servers/redis_server.h"

namespace redlock::test {

class VirtualTime {
 public:
  using Args = std::vector<std::string>;

  static constexpr std::int64_t kMinute = 60;
  static constexpr std::int64_t kHour = 60 * kMinute;
  static constexpr std::int64_t kDay = 24 * kHour;
  /// Monday, 2030-01-07 02:30 UTC: the time at construction.
  static constexpr std::int64_t kStart = 1'893'983'400;

  /// `options` select the servers, whose masters are `servers`. These must outlive this object.
  VirtualTime(Args options, std::vector<RedisServer*> servers)
      : options_(std::move(options)), servers_(std::move(servers)) {
    for (RedisServer* server : servers_) hide_clock(*server);
  }
  explicit VirtualTime(RedisServer& server) : VirtualTime({"-r", server.url()}, {&server}) {}

  /// Advances to `seconds` after kStart. A lock keeps its lease, as if it had been renewed. A
  /// server that is down is left out.
  void advance_to(std::int64_t seconds) {
    const std::int64_t step = kStart + seconds - (std::time(nullptr) + offset_);
    offset_ += step;
    for (RedisServer* server : servers_) {
      const Reply reply = server->command({"EVAL", kShortenTtls, "0", std::to_string(step)});
      if (reply.kind == Reply::Kind::error) FAIL("cannot advance the TTLs: ", reply.text);
    }
  }

  /// Gives the run of the job `name` that has just ended its virtual duration in the history. A run
  /// measures its duration with a clock that does not advance, so it records only the real one.
  /// A server that is down is left out.
  void record_virtual_duration(const std::string& name) const {
    const Args command{"EVAL", kExtendLastRun, "1", "{lock:" + name + "}:history{}:fence"};
    // One server of a quorum may execute the release only after the run has exited.
    for (RedisServer* server : servers_) {
      REQUIRE(wait_until([&] {
        const Reply reply = server->command(command);
        return reply.text == "OK" || reply.kind == Reply::Kind::none;
      }));
    }
  }

  /// Starts one of the servers again, without its data. It must have been stopped or killed.
  static void restart_empty(RedisServer& server) {
    // A running job can reconnect before hide_clock() would take effect.
    server.restart_empty_with({"--user", "default", "on", "nopass", "~*", "&*", "+@all", "-time"});
  }

  /// How far the clocks of the programs are ahead of the real one.
  std::int64_t offset_seconds() const { return offset_; }

  /// The host name of the following launches.
  std::string host = "web1";

  /// `program` with `args` at the current time, in UTC. A check with --remind skips the minutes for
  /// which it waits for a server.
  Launch launch(const Args& args, const std::string& program = binary()) const {
    Launch launch({program});
    if (std::ranges::contains(args, "--remind")) launch.env("RR_SKIP_SLEEP", "1");
    return launch.args(options_)
        .args(args)
        .env("TZ", "UTC")
        .env("LD_PRELOAD", RR_CLOCK_AHEAD " " RR_HOST_NAME)
        .env("RR_HOST_NAME", host)
        .env("RR_AHEAD", std::to_string(offset_));
  }
  ProcessResult run(const Args& args) const { return launch(args).run(); }
  /// The exit status of the monitor in the manual.
  std::string monitor() const { return run({"-q", "--history", "--overdue", "15m"}).termination; }
  nlohmann::json history(const std::string& name) const {
    return nlohmann::json::parse(run({"--json", "--history", name}).out);
  }

 private:
  /// Subtracts ARGV[1] seconds from the TTL of each key that is not a held lock.
  static constexpr const char* kShortenTtls = R"(
    local step = 1000 * tonumber(ARGV[1])
    for _, key in ipairs(redis.call('KEYS', '*')) do
      local ttl = redis.call('PTTL', key)
      local is_lock = key:find('^lock:') and not tostring(redis.pcall('GET', key)):find('^paused')
      if ttl > 0 and not is_lock then redis.call('PEXPIRE', key, ('%.0f'):format(ttl - step)) end
    end)";

  /// Moves the end of the first entry of a history to the time of its last update, which is that of
  /// the release; see "History" in src/store/README.md. Returns nil if the entry has no end yet.
  static constexpr const char* kExtendLastRun = R"(
    local now, fence, success, count, run, ended, took, rest =
      redis.call('GET', KEYS[1]):match('^(%d+) (%d+) (%d+) (%d+)\n(%S+) (%d+) (%d+) (.*)')
    if not now then return end
    if rest:find('^success') then success = now end
    local text = ('%s %s %s %s\n%s %s %.0f %s'):format(
      now, fence, success, count, run, now, took + now - ended, rest)
    return redis.call('SET', KEYS[1], text, 'KEEPTTL'))";

  /// Forbids TIME, because the server's clock cannot advance and a run would report the difference.
  static void hide_clock(RedisServer& server) {
    server.command({"ACL", "SETUSER", "default", "-time"});
  }

  const Args options_;
  const std::vector<RedisServer*> servers_;
  std::int64_t offset_ = kStart - std::time(nullptr);
};

}  // namespace redlock::test
