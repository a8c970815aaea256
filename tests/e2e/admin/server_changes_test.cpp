// A change of a server that --check or the manual advises survives a restart, and does no harm,
// wherever the server gets its settings.
#include <doctest/doctest.h>
#include <signal.h>

#include <algorithm>
#include <cstdlib>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "support/manual/document.h"
#include "support/program/lock_run.h"
#include "support/program/phrases.h"
#include "support/runner/test_size.h"

namespace redlock::test::server_changes {
namespace {

using Lines = std::vector<std::string>;

enum class SetUp {
  file,
  command_line,
  /// The command line has the settings of the test and a module, and the file has the rest.
  both,
  /// Like `file`, with the users in an aclfile.
  aclfile,
};

/// Repeats the test case for each set-up. The quick run has only the one with most sources.
SetUp each_set_up() {
  if (!is_full_size()) return SetUp::both;

  SetUp set_up = SetUp::file;
  SUBCASE("a file") {}
  SUBCASE("a command line") {
    set_up = SetUp::command_line;
  }
  SUBCASE("both, and a module") {
    set_up = SetUp::both;
  }
  SUBCASE("an aclfile") {
    set_up = SetUp::aclfile;
  }
  return set_up;
}

/// The name of a setting, or "user NAME".
std::string subject_of(const std::string& line) {
  return line.substr(0, line.find(' ', line.starts_with("user ") ? 5 : 0));
}

/// A server whose administrator follows "Changing a server" in redlock-run-servers(7).
class Server {
 public:
  /// `settings` are lines of a configuration file. An empty password means none.
  Server(SetUp set_up, std::string initial_password, Lines settings)
      : password(std::move(initial_password)), set_up_(set_up) {
    if (set_up == SetUp::aclfile) {
      std::string users =
          "user default on ~* &* +@all " + (password.empty() ? "nopass" : ">" + password) + "\n";
      for (const std::string& line : settings)
        users += line.starts_with("user ") ? line + "\n" : "";
      std::erase_if(settings, [](const std::string& line) { return line.starts_with("user "); });
      settings.push_back("aclfile " + dir_.write("users", users));
    } else if (!password.empty()) {
      settings.push_back("requirepass " + password);
    }

    const bool uses_command_line = set_up == SetUp::command_line || set_up == SetUp::both;
    (uses_command_line ? command_line_ : file_) = settings;
    if (set_up == SetUp::both) command_line_.emplace_back("loadmodule " RR_EMPTY_MODULE);
    Lines& rest = has_file() ? file_ : command_line_;
    rest.insert(rest.end(), {"port " + port(), "bind 127.0.0.1", "dir " + dir_.path()});

    start();
    CHECK_EXIT(job().run(), exit_with(0));
  }

  std::string port() const { return std::to_string(port_.number()); }
  bool has_file() const { return set_up_ != SetUp::command_line; }
  std::string file() const { return dir_.file("redis.conf"); }
  std::string url(const std::string& userinfo) const {
    return "redis://" + userinfo + "@127.0.0.1:" + port();
  }
  std::string url() const { return url(":" + password); }

  /// Enters `commands` in redis-cli, and returns the output.
  std::string enter(const std::string& commands) const {
    Launch cli({"redis-cli", "-p", port()});
    if (!password.empty()) cli.env("REDISCLI_AUTH", password);
    const std::string out = cli.stdin_text(commands + "\n").run().out;
    REQUIRE_MESSAGE(!contains(out, "ERR "), commands, ": ", out);
    return out;
  }

  void wait_for_aof() const {
    REQUIRE(wait_until([this] {
      const std::string info = enter("INFO persistence");
      return contains(info, "aof_rewrite_in_progress:0") &&
             contains(info, "aof_rewrite_scheduled:0");
    }));
  }

  /// Puts `line` where the server gets that setting or user.
  void save(const std::string& line) {
    const auto is_old = [&line](const std::string& old) {
      return subject_of(old) == subject_of(line);
    };
    Lines& place =
        !has_file() || std::ranges::any_of(command_line_, is_old) ? command_line_ : file_;
    if (line.starts_with("user ")) std::erase_if(place, is_old);
    place.push_back(line);
  }

  void save_user(const std::string& name) {
    if (set_up_ == SetUp::aclfile) {
      enter("ACL SAVE");
      return;
    }
    for (const std::string& line : lines_of(enter("ACL LIST"))) {
      if (subject_of(line) == "user " + name) save(line);
    }
  }

  void stop_and_start(int signal = SIGTERM) {
    run_->signal(signal);
    run_->wait();
    start();
  }

  /// Checks that the server starts again, has its data, and requires its password.
  void restart(int signal = SIGTERM) {
    stop_and_start(signal);
    CHECK(contains(job().run().err, phrase::kAlreadyDone));
    CHECK_EXIT(redlock({"-r", url(""), "job", "true"}).run(), exit_with(77));
    CHECK(contains(enter("MODULE LIST"), "empty") == (set_up_ == SetUp::both));
  }

  std::string password;

 private:
  Launch job() const { return redlock({"-r", url(), "--once-for", "1", "first", "true"}); }

  void start() {
    const char* const program = std::getenv("RR_REDIS_SERVER");
    Launch server({program == nullptr ? "redis-server" : program});

    std::string text;
    for (const std::string& line : file_) text += line + "\n";
    if (has_file()) server.args({dir_.write("redis.conf", text)});
    for (const std::string& line : command_line_) {
      const std::string option = "--" + line;
      for (const std::string_view word : split_words(option)) server.args({std::string(word)});
    }

    run_.emplace(server.start());
    const auto is_ready = [this] { return contains(run_->out(), "Ready to accept"); };
    CHECK(wait_until([&] { return is_ready() || run_->ended(); }));
    REQUIRE_MESSAGE(is_ready(), run_->out(), run_->err());
  }

  const SetUp set_up_;
  const TempDir dir_;
  const ReservedPort port_;
  Lines file_;
  Lines command_line_;
  std::optional<Run> run_;
};

/// The text of the warning or failure of --check about `subject`; empty if there is none.
std::string advice(const std::string& url, const std::string& subject) {
  const auto report = nlohmann::json::parse(redlock({"-r", url, "--check", "--json"}).run().out);
  for (const auto& finding : report["servers"][0]["findings"]) {
    if (finding["about"] == subject && finding["grade"] != "OK") return finding["text"];
  }
  return "";
}

/// Enters the commands in `text`, and saves the settings with which it ends.
void follow_settings(Server& server, const std::string& text) {
  CAPTURE(text);
  for (auto at = text.find("CONFIG "); at != std::string::npos; at = text.find("CONFIG ", at + 1))
    server.enter(text.substr(at, text.find_first_of(",\n", at) - at));
  server.wait_for_aof();

  REQUIRE(contains(
      text, "to the end of " + (server.has_file() ? server.file() : "the server's command line")));
  const std::string settings = text.substr(text.find(":\n  ") + 1);
  for (const std::string& line : lines_of(replace_all(settings, " --", "\n"))) {
    if (!trim_blanks(line).empty()) server.save(std::string(trim_blanks(line)));
  }
}

TEST_CASE("the settings that --check advises survive a crash") {
  Server server(each_set_up(), "secret",
                {"appendonly no", "maxmemory 50mb", "maxmemory-policy allkeys-lru"});
  for (const char* subject : {"eviction", "persistence"})
    follow_settings(server, advice(server.url(), subject));

  server.restart(SIGKILL);
  CHECK(advice(server.url(), "eviction") == "");
  CHECK(advice(server.url(), "persistence") == "");
  CHECK(server.enter("CONFIG GET appendfsync") == "appendfsync\nalways\n");
}

TEST_CASE("the advice of --check for appendfsync survives a restart") {
  Server server(each_set_up(), "secret", {"appendonly yes", "appendfsync no"});
  follow_settings(server, advice(server.url(), "persistence"));

  server.restart();
  CHECK(server.enter("CONFIG GET appendfsync") == "appendfsync\nalways\n");
}

TEST_CASE("with no-appendfsync-on-rewrite, the advice of --check leaves no warning") {
  for (const Lines& others :
       {Lines{"appendonly yes", "appendfsync always"}, Lines{"appendonly yes", "appendfsync no"},
        Lines{"appendonly yes", "appendfsync everysec"}, Lines{"appendonly no"}}) {
    CAPTURE(others);
    Lines settings = others;
    settings.emplace_back("no-appendfsync-on-rewrite yes");
    Server server(SetUp::file, "secret", settings);

    follow_settings(server, advice(server.url(), "persistence"));
    CHECK(advice(server.url(), "persistence") == "");

    server.restart();
    CHECK(advice(server.url(), "persistence") == "");
    CHECK(server.enter("CONFIG GET no-appendfsync-on-rewrite").ends_with("\nno\n"));
  }
}

TEST_CASE("the permissions that --check advises survive a restart") {
  Server server(each_set_up(), "secret",
                {"appendonly yes", "user cron on >pw ~* &* +@all -select -set"});
  const std::string url = server.url("cron:pw") + "/1";

  for (const char* subject : {"access", "rights"}) {
    const Lines lines = lines_of(advice(url, subject));
    REQUIRE(lines.size() == 3);
    server.enter(lines[1]);
    for (const char* step : {"ACL SAVE if", "from ACL LIST", "delete any old"})
      CHECK(contains(lines[2], step));
    server.save_user("cron");
  }

  server.restart();
  CHECK_EXIT(redlock({"-r", url, "job", "true"}).run(), exit_with(0));
}

TEST_CASE("the manual's steps for persistence, and a password that is set later, survive a crash") {
  const SetUp set_up = each_set_up();
  Server server(set_up, "", {});
  server.enter(code_block(kLimitsPage, "Persistence", "CONFIG SET"));
  server.wait_for_aof();
  for (const std::string& line :
       lines_of(code_block(kLimitsPage, "Persistence", "appendonly yes\nappendfsync")))
    server.save(line);

  server.enter("CONFIG SET requirepass secret");
  server.password = "secret";
  server.save("requirepass secret");
  if (set_up == SetUp::aclfile) server.save_user("default");

  server.restart(SIGKILL);
  CHECK(server.enter("CONFIG GET appendfsync") == "appendfsync\nalways\n");
}

TEST_CASE("the manual's command sets a password that the user default has overridden") {
  const std::string command = "ACL SETUSER default resetpass >PASSWORD";
  for (const std::string& page : {kServersPage, kTroubleshootingPage})
    CHECK(contains(source_text(page), "`" + command + "`"));

  Server server(each_set_up(), "", {"appendonly yes"});
  server.save_user("default");
  server.save("requirepass PASSWORD");
  server.stop_and_start();

  server.enter(command);
  server.password = "PASSWORD";
  server.save_user("default");
  server.restart();
}

TEST_CASE("the manual's users survive a restart") {
  Server server(each_set_up(), "secret", {"appendonly yes"});
  const auto run_as_cron = [&server](const char* name) {
    return redlock({"-r", server.url("cron:password"), name, "true"}).run();
  };

  server.enter(code_block(kServersPage, "Permissions", "ACL SETUSER"));
  server.save_user("cron");
  server.restart();
  CHECK_EXIT(run_as_cron("other"), exit_with(0));

  server.enter(code_block(kServersPage, "Restricting a user to one lock", "ACL SETUSER"));
  server.save_user("cron");
  server.restart();
  CHECK_EXIT(run_as_cron("backup"), exit_with(0));
  CHECK_EXIT(run_as_cron("other"), exit_with(77));
}

/// Runs the step of "Rotate a password" that contains `text`, and saves the user.
void follow_rotation(Server& server, const std::string& text) {
  const std::string block = code_block(kServersPage, "Rotate a password", text);
  const std::string script = replace_all(block, "-h lock-server", "-p " + server.port());
  CHECK_EXIT(Launch({"sh", "-ec", script}).run(), exit_with(0));

  server.password = "a-new-password";
  server.save_user("default");
}

/// Tries `password` as the last step of "Rotate a password" does.
bool manual_finds_valid(const Server& server, const std::string& password) {
  const std::string block = code_block(kServersPage, "Rotate a password", "--askpass");
  const std::string script = replace_all(block, "-h lock-server", "-p " + server.port());
  const ProcessResult result = Launch({"sh", "-c", script}).stdin_text(password + "\n").run();
  return result.out + result.err == "PONG\n";
}

TEST_CASE("the manual's password rotation removes the old password, despite a restart midway") {
  Server server(each_set_up(), "a-long-password", {"appendonly yes"});
  const Launch old_job = redlock({"-r", server.url(), "job", "true"});

  follow_rotation(server, "SETUSER default\n");
  // With this setting, CONFIG SET requirepass would have no effect after the restart.
  server.save("requirepass a-new-password");
  server.restart();
  CHECK_EXIT(old_job.run(), exit_with(0));
  CHECK(manual_finds_valid(server, "a-long-password"));

  follow_rotation(server, "resetpass");
  CHECK(manual_finds_valid(server, "a-new-password"));
  CHECK_FALSE(manual_finds_valid(server, "a-long-password"));
  CHECK_EXIT(old_job.run(), exit_with(77));
  server.restart();
  CHECK_EXIT(old_job.run(), exit_with(77));
}

TEST_CASE(
    "a password that the rotation has missed fails a later check, and a run that reconnects") {
  Server server(SetUp::file, "a-long-password", {"appendonly yes"});
  const Launch check = redlock({"-r", server.url(), "--check"});
  Run leader =
      redlock({"-r", server.url(), "--ttl", "6s", "leader", "-c", "echo on; sleep 600"}).start();
  leader.run_until([&leader] { return !leader.out().empty(); });

  follow_rotation(server, "SETUSER default\n");
  CHECK_EXIT(check.run(), exit_with(0));
  follow_rotation(server, "resetpass");
  CHECK_EXIT(check.run(), exit_with(77));

  // The leader is still logged in, and renews its lock.
  server.enter("PEXPIRE lock:leader 3600000");
  leader.run_until([&server] { return std::stol(server.enter("PTTL lock:leader")) <= 6'000; });
  CHECK(leader.err() == "");
  server.enter("CLIENT KILL TYPE normal");
  CHECK_EXIT(leader.wait(), exit_with(122));
}

}  // namespace
}  // namespace redlock::test::server_changes
