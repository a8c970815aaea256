// One program and one server in virtual time: where a state is written, or restored and used.
#pragma once

#include <doctest/doctest.h>

#include <cstdint>
#include <ctime>
#include <list>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>

#include "e2e/compatibility/stored/snapshot.h"
#include "e2e/repeated_break.h"
#include "e2e/virtual_time.h"
#include "support/base/temp_dir.h"

namespace redlock::test::stored {

using Args = VirtualTime::Args;

constexpr std::int64_t kHour = VirtualTime::kHour;
constexpr std::int64_t kDay = VirtualTime::kDay;

class Site {
 public:
  /// Deletes all keys of `master`, which must outlive this object. `server_url` leads to it.
  Site(RedisServer& master, std::string server_url, std::string program)
      : server(master), url(std::move(server_url)), program_(std::move(program)) {
    server.command({"FLUSHALL"});
  }

  RedisServer& server;
  std::string url;
  VirtualTime time{{}, {&server}};
  /// The schedule of the job. The default is due at VirtualTime::kStart.
  std::string schedule = "30 2 * * *";

  Launch launch(const Args& args) const {
    return time.launch({"-r", url}, program_).args(args).env("SUDO_USER", "operator");
  }

  /// Runs the program, and checks that it exits with `status`.
  ProcessResult run(const Args& args, int status = 0) const {
    CAPTURE(args);
    ProcessResult result = launch(args).run();
    CHECK_EXIT(result, exit_with(status));
    return result;
  }

  /// The output of an administration option with --json, which must log nothing.
  nlohmann::json json(Args args, int status = 0) const {
    args.insert(args.begin(), "--json");
    const ProcessResult result = run(args, status);
    CHECK(result.err == "");
    return nlohmann::json::parse(result.out);
  }

  /// Frees the lock of "job" with --break, although its holder does not stop.
  void break_lock(const Args& options = {}) const {
    const Launch command = launch(options).args({"--break", "--yes", "job"});
    CHECK_EXIT(break_twice(command, time.offset_seconds()), exit_with(0));
  }

  /// Starts a run that lasts as long as this object, unless the caller ends it.
  Run& start(const Launch& run) { return running_.emplace_back(run.start()); }

  /// Starts a run of "job" with a long lease, and returns when its command is running.
  void hold(const Args& options) {
    Run& holder = start(launch(options).args({"--ttl", "5h", "job", "-c", "echo; exec sleep 600"}));
    holder.run_until([&holder] { return !holder.out().empty(); });
  }

  /// A path in a directory that only this object uses.
  std::string file(const std::string& name) const { return directory_.file(name); }
  std::string metrics_file() const { return file(kMetricsFile); }

  Snapshot snapshot() const {
    Snapshot taken{.keys = read_keys(server), .metrics = read_file(metrics_file())};
    taken.time = std::time(nullptr) + time.offset_seconds();
    return taken;
  }

  /// Stores the data of `taken`, and sets the clock to its time. The TTL of a history is also its
  /// clock, so the TTLs count from now.
  void restore(const Snapshot& taken) {
    time.advance_to(taken.time - VirtualTime::kStart);
    const long long now_ms = real_time_ms();
    for (const Key& key : taken.keys) key.store_on(server, now_ms);
    directory_.write(kMetricsFile, taken.metrics);
  }

 private:
  static constexpr const char* kMetricsFile = "job.prom";

  const std::string program_;
  TempDir directory_;
  std::list<Run> running_;
};

}  // namespace redlock::test::stored
