// Executes a scenario with one version, on servers and in a directory of its own.
#pragma once

#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/text.h"
#include "e2e/compatibility/differential/observation.h"
#include "e2e/compatibility/differential/stored_jobs.h"
#include "support/servers/quorum.h"

namespace redlock::test::differential {

/// A step as the program receives it.
struct Invocation {
  Words arguments;
  Words environment;
  /// The lines of the configuration file.
  Words file;

  /// Always names the servers, so that no version can fall back to the default server.
  Invocation(const Step& step, const Words& urls) : environment(step.environment) {
    std::string all;
    for (const std::string& url : urls) {
      all += (all.empty() ? "" : " ") + url;
      if (step.servers_form != Form::variable) add({"--redis", url, step.servers_form});
    }
    if (step.servers_form == Form::variable) add({"--redis", all, Form::variable});
    if (urls.size() > 1) add({"--min-uptime", "0"});
    for (const Setting& setting : step.settings) add(setting);
    if (!step.name.empty()) arguments.push_back(step.name);
    arguments.append_range(step.command);
  }

  /// Runs in `directory`, and writes the configuration file there as `file_name`.
  Launch launch(Version version, const TempDir& directory, const std::string& file_name) const {
    Launch result({program_of(version)});
    result.args(arguments).cwd(directory.path()).env("TZ", "UTC");
    std::string content;
    for (const std::string& line : file) content += line + "\n";
    if (!file.empty()) result.env("REDLOCK_RUN_CONFIG", directory.write(file_name, content, 0600));
    for (const std::string& variable : environment) {
      const std::size_t equals = variable.find('=');
      result.env(variable.substr(0, equals), variable.substr(equals + 1));
    }
    return result;
  }

  /// In the style of a shell command.
  std::string text() const {
    std::string line;
    for (const std::string& variable : environment) line += variable + " ";
    line += "redlock-run";
    for (const std::string& word : arguments) {
      const bool is_plain = !word.empty() && word.find_first_of(" *?[\\$;") == std::string::npos;
      line += is_plain ? " " + word : " '" + word + "'";
    }
    for (const std::string& entry : file) line += "  # file: " + entry;
    return line;
  }

 private:
  void add(const Setting& setting) {
    static const std::map<std::string, std::string> kAliases{
        {"--redis", "-r"},  {"--wait", "-w"},       {"--nonblock", "-n"},
        {"--quiet", "-q"},  {"--verbose", "-v"},    {"--exclusive", "-x"},
        {"--close", "-o"},  {"--kill-after", "-k"}, {"--conflict-exit-code", "-E"},
        {"--version", "-V"}};
    std::string key = setting.option.substr(2);
    if (setting.form == Form::file) {
      file.push_back(key + " = " + setting.value.value_or("1"));
    } else if (setting.form == Form::variable) {
      key = replace_all(key, "-", "_");
      environment.push_back("REDLOCK_RUN_" + ascii_upper(key) + "=" + setting.value.value_or("1"));
    } else if (setting.form == Form::joined && !setting.value.value_or("").empty()) {
      arguments.push_back(setting.option + "=" + *setting.value);
    } else {
      const bool is_short = setting.form == Form::alias && kAliases.contains(setting.option);
      arguments.push_back(is_short ? kAliases.at(setting.option) : setting.option);
      if (setting.value) arguments.push_back(*setting.value);
    }
  }
};

class Host {
 public:
  explicit Host(Version version) : version_(version) {
    // Every program creates the file `ran`. `job` then executes its arguments.
    const std::string body =
        ": > ran\n"
        "echo \"$REDLOCK_NAME,$REDLOCK_KEY,#$REDLOCK_SLOT,$REDLOCK_TTL_MS ms,$REDLOCK_FENCE\"\n"
        "eval \"$*\"\n";
    directory_.write("job", "#!/bin/sh\n" + body, 0755);
    directory_.write("no-shebang", body, 0755);
    directory_.write("not-executable", "#!/bin/sh\n" + body);
    // A deployment creates `venv`, which contains this interpreter and another link to `job`.
    directory_.write("venv-job", "#!venv/sh\n" + body, 0755);
    std::filesystem::create_directory(directory_.file("staged"));
    std::filesystem::create_symlink("/bin/sh", directory_.file("staged/sh"));
    std::filesystem::create_symlink("../job", directory_.file("staged/job"));
    directory_.write("password", "secret\n", 0600);
    quorum_.each(0, 3, [](RedisServer& server) {
      server.command({"ACL", "SETUSER", "app", "on", ">secret", "~*", "&*", "+@all"});
    });
  }

  Version version() const { return version_; }

  /// Discards everything that the previous scenario has left.
  void prepare(const Scenario& scenario, const std::vector<StoredKey>& keys, std::time_t now) {
    std::filesystem::remove(directory_.file("venv"));
    normalizer_ = {.start = now, .addresses = {}, .pids = {}};
    urls_.clear();
    const Servers servers = scenario.servers;
    const std::size_t count = servers == Servers::one || servers == Servers::down ? 1 : 3;
    for (std::size_t i = 0; i < count; ++i) {
      const bool is_down = servers == Servers::down ||
                           (servers == Servers::one_of_three_down && i == 1) ||
                           (servers == Servers::two_of_three_down && i != 1);
      const auto port = is_down ? closed_[i].number() : quorum_[i].port();
      normalizer_.addresses.push_back("127.0.0.1:" + std::to_string(port));
      urls_.push_back("redis://" + normalizer_.addresses.back());
      quorum_[i].command({"FLUSHALL"});
      if (is_down || (servers == Servers::one_of_three_empty && i == 1)) continue;
      for (const StoredKey& key : keys) key.store_on(quorum_[i]);
    }
    if (!scenario.holder) return;
    Pipe input;
    holder_.emplace(
        launch(*scenario.holder, Version::previous).descriptor(0, input.reader.get()).start());
    holder_input_ = std::move(input.writer);
    normalizer_.pids.push_back(std::to_string(holder_->pid()));
    holder_->run_until([this] { return !holder_->out().empty(); });
  }

  void start(const Step& step) {
    std::filesystem::remove(directory_.file("ran"));
    run_.emplace(launch(step, version_).start());
    normalizer_.pids.push_back(std::to_string(run_->pid()));
    if (step.has("--break")) end_broken_leases();
  }

  /// Ends the holder, if there is one, when the step has joined the wait queue or has ended.
  void release() {
    if (!holder_) return;
    REQUIRE(wait_until([this] {
      return run_->ended() || !quorum_[0].command({"KEYS", "*:waiters"}).elements.empty();
    }));
    std::filesystem::create_symlink("staged", directory_.file("venv"));
    holder_input_ = UniqueFd();
    holder_->wait();
    holder_.reset();
  }

  Observation finish(const Step& step) {
    const ProcessResult& result = run_->wait();
    Observation seen;
    seen.status = result.termination;
    seen.ran = exists(directory_.file("ran"));
    seen.errors = lines_of(result.err);
    for (const std::string& line : lines_of(result.out)) {
      const auto json = nlohmann::json::parse(line, nullptr, false);
      if (json.is_structured()) {
        normalizer_.add_json("stdout", json, seen);
      } else {
        seen.output.push_back(normalizer_.text(line));
      }
    }
    if (const std::string text = read_file(directory_.file("result.json")); !text.empty())
      normalizer_.add_json("result", nlohmann::json::parse(text), seen);
    for (const std::string& line : lines_of(read_file(directory_.file("metrics.prom"))))
      normalizer_.add_metric(line, seen);
    for (const char* file : {"result.json", "metrics.prom"})
      std::filesystem::remove(directory_.file(file));
    // A run does not wait for the replies of a minority.
    if (urls_.size() > 1) {
      std::erase_if(seen.members,
                    [](const auto& member) { return member.first.starts_with("result/servers/"); });
    }
    if (step.has("--check")) remove_findings(seen);
    return seen;
  }

 private:
  /// No holder of a scenario renews its lease, so --break would wait for its end in vain.
  void end_broken_leases() {
    const std::string script = R"(
      for _, key in ipairs(redis.call('KEYS', '*')) do
        if tostring(redis.pcall('GET', key)):find('^break ') then redis.call('DEL', key) end
      end)";
    REQUIRE(wait_until([&] {
      quorum_.each(0, 3, [&script](RedisServer& server) { server.command({"EVAL", script, "0"}); });
      return run_->ended();
    }));
  }

  /// The findings of --check depend on latencies and uptimes. Only the names of members remain.
  static void remove_findings(Observation& seen) {
    seen.output.clear();
    std::map<std::string, std::string> names;
    for (const auto& member : seen.members) {
      std::string path = member.first;
      std::erase_if(path, [](char c) { return c >= '0' && c <= '9'; });
      names[path] = "present";
    }
    seen.members = names;
  }

  Launch launch(const Step& step, Version version) const {
    // COMMAND can start a nested run with $NESTED.
    std::string nested = program_of(version) + " -q --min-uptime 0";
    for (const std::string& url : urls_) nested += " -r " + url;
    return Invocation(step, urls_).launch(version, directory_, "conf").env("NESTED", nested);
  }

  const Version version_;
  Quorum quorum_{3};
  ReservedPort closed_[3];
  TempDir directory_;
  Words urls_;
  Normalizer normalizer_;
  UniqueFd holder_input_;
  std::optional<Run> holder_;
  std::optional<Run> run_;
};

}  // namespace redlock::test::differential
