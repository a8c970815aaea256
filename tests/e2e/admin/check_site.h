// The servers and the configuration of a host, for check_vs_runs_test.cpp. It performs real runs,
// and follows the advice of --check as a user would, from the text alone.
#pragma once

#include <doctest/doctest.h>

#include <functional>
#include <list>
#include <nlohmann/json.hpp>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "support/manual/document.h"
#include "support/program/lock_run.h"
#include "support/program/phrases.h"
#include "support/servers/certificates.h"
#include "support/servers/cluster.h"
#include "support/servers/sentinel_group.h"

namespace redlock::test::check_vs_runs {

using Args = std::vector<std::string>;

struct Finding {
  std::string grade;
  std::string about;
  std::string text;
};

struct Report {
  std::string status;
  std::vector<Finding> findings = {};
  /// All findings, each on its own line.
  std::string text = {};
};

struct Outcomes {
  /// The command lines that have failed, and what they have printed.
  std::set<std::string> failed;
  std::string errors;
};

class Site {
 public:
  /// The options and the NAME of each job.
  std::vector<Args> jobs{{"job"}, {"--schedule", "30 2 7 1 *", "nightly"}};
  /// If set, shortens the five minutes for which the README's monitor waits for a missing server.
  std::string monitor_timeout;
  /// The user is meant to have only certain locks, which decides between two pieces of advice.
  bool is_restricted = false;
  /// False if more than the ACL is wrong, so that the advice about it does not make all runs work.
  bool is_repairable = true;
  /// The command prefix of all programs.
  Args under;
  /// Promotes a replica; empty if there is none.
  std::function<void()> fail_over;

  void configure(const std::string& line) { configuration_ += line + "\n"; }

  /// Starts a server with AOF, and names it in the configuration unless `is_listed` is false.
  RedisServer& add_server(RedisServer::Options options = {}, bool is_listed = true) {
    options.persistent = true;
    RedisServer& server = servers_.emplace_back(std::move(options));
    nodes_.push_back(&server);
    if (is_listed) configure("redis = " + server.url());
    return server;
  }

  /// A server that accepts TLS, and a configuration with its CA and a client certificate.
  void add_tls_server(const std::string& client_authentication) {
    const Certificates& files = certificates();
    const std::uint16_t port = tls_ports_.emplace_back().number();
    add_server({files.server_arguments(port, "server", client_authentication)}, false);
    configure("redis = rediss://127.0.0.1:" + std::to_string(port));
    configure("cacert = " + files.ca_certificate());
    configure("cert = " + files.file("client.crt") + "\nkey = " + files.file("client.key"));
  }

  const Certificates& certificates() {
    if (!certificates_) certificates_.emplace().sign("client", "DNS:client");
    return *certificates_;
  }

  SentinelGroup& add_sentinels(std::size_t replicas) {
    SentinelGroup& group = sentinels_.emplace(SentinelGroup::Options{.replicas = replicas});
    for (std::size_t i = 0; i <= replicas; ++i) nodes_.push_back(&group.server(i));
    configure("redis = " + group.url());
    fail_over = [this, &group] {
      RedisServer& old = group.master();
      std::erase(nodes_, &old);
      old.kill9();
      group.wait_for_agreement(group.next_master(old));
    };
    return group;
  }

  /// The jobs get names that cover each master of up to three. The caller configures the URL.
  Cluster& add_cluster(std::size_t masters, std::size_t replicas, const Args& arguments = {}) {
    Cluster& cluster = cluster_.emplace(masters, replicas, [&arguments](std::size_t) {
      return RedisServer::Options{.arguments = arguments, .persistent = true};
    });
    for (std::size_t i = 0; i < cluster.size(); ++i) nodes_.push_back(&cluster.node(i));

    std::set<RedisServer*> owners;
    for (int i = 0; owners.size() < masters; ++i) {
      const std::string name = "job" + std::to_string(i);
      if (owners.insert(&cluster.owner("lock:" + name)).second) jobs.push_back({name});
    }
    return cluster;
  }

  /// Creates `user` with the ACL `rules` on every node, and configures it.
  void add_user(const std::string& rules, const std::string& user = "cron") {
    enter("ACL SETUSER '" + replace_all(user, "'", "\\'") + "' on >password " + rules);
    configure("user = " + user + "\npassword-file = " + directory_.write("password", "password"));
  }

  /// Types `line` into redis-cli on every node, or `only` on the one with that name.
  void enter(const std::string& line, const std::string& only = "") const {
    for (const RedisServer* node : nodes_) {
      if (!only.empty() && node->name() != only) continue;
      const Launch cli({"redis-cli", "-u", node->url()});
      REQUIRE_MESSAGE(Launch(cli).stdin_text(line + "\n").run().out == "OK\n", line);
    }
  }

  Report check() const {
    const ProcessResult result = launch({"--check", "--json"}).run();
    Report report{result.termination};
    const auto add = [&report](const nlohmann::json& findings) {
      for (const nlohmann::json& one : findings) {
        const Finding finding{one["grade"], one["about"], one["text"]};
        report.findings.push_back(finding);
        report.text += finding.grade + " " + finding.about + " " + finding.text + "\n";
      }
    };

    REQUIRE_MESSAGE(!result.out.empty(), result.err);
    const auto json = nlohmann::json::parse(result.out);
    for (const nlohmann::json& server : json["servers"]) add(server["findings"]);
    add(json["findings"]);
    return report;
  }

  /// Runs each job, and then the monitor. Anything that cron would mail is a failure.
  Outcomes run_all() const {
    Outcomes outcomes;
    const auto run = [&](const Args& args, const std::string& label) {
      const ProcessResult result = launch(args).run();
      Args lines = lines_of(result.out + result.err);
      std::erase_if(lines, [](const auto& one) { return contains(one, phrase::kNoEarlierState); });
      if (result.termination == exit_with(0) && lines.empty()) return;

      outcomes.failed.insert(label);
      outcomes.errors += label + ": " + result.termination + "\n" + result.out + result.err;
    };

    for (Args job : jobs) {
      const std::string name = job.back();
      job.insert(job.begin(), "-q");
      job.emplace_back("true");
      run(job, name);
    }
    run(monitor(), "the monitor");
    return outcomes;
  }

  /// Follows the advice in `finding`. Returns the words that give it; empty if there are none.
  std::string follow(const Finding& finding) {
    const std::string& text = finding.text;
    if (const Args commands = phrases_in(text, "ACL SETUSER ", "\n"); !commands.empty()) {
      const std::string& command = is_restricted ? commands.front() : commands.back();
      enter(command, contains(text, "on that replica") ? std::string(split_words(text).at(1)) : "");
      return command;
    }
    if (const Args commands = phrases_in(text, "CONFIG SET ", ",\n"); !commands.empty()) {
      for (const std::string& command : commands) enter(command);
      // Every option that the text names is advice as well.
      for (const std::string& option : phrases_in(text, "--min-uptime ", ",;\n"))
        configure("min-uptime = " + option.substr(option.find(' ') + 1));
      return commands.back();
    }

    for (const char* const verb : {"use --ttl ", "add --ttl "}) {
      for (const std::string& words : phrases_in(text, verb, ";")) {
        configure("ttl = " + std::string(split_words(words).at(2)));
        return words;
      }
    }
    return text.ends_with(": renew it") ? renew(text) : "";
  }

 private:
  /// Each part of `text` that begins with `start`, up to one of the characters in `ends`.
  static Args phrases_in(const std::string& text, const std::string& start, const char* ends) {
    Args phrases;
    for (auto at = text.find(start); at != std::string::npos; at = text.find(start, at + 1))
      phrases.push_back(text.substr(at, text.find_first_of(ends, at) - at));
    return phrases;
  }

  /// Renews only the certificate that `text` names.
  std::string renew(const std::string& text) {
    const Certificates& files = certificates();
    if (contains(text, "CA certificate")) {
      files.renew_ca(30);
    } else if (contains(text, "the client certificate")) {
      files.sign("client", "DNS:client");
    } else {
      files.sign("renewed", "IP:127.0.0.1");
      enter("CONFIG SET tls-cert-file " + files.file("renewed.crt") + " tls-key-file " +
            files.file("renewed.key"));
    }
    return text.substr(0, text.find(" expires"));
  }

  Args monitor() const {
    std::string line = line_in(readme_block("--remind"), "--remind");
    if (!monitor_timeout.empty()) line += " --connect-timeout " + monitor_timeout;
    const std::string_view program = "redlock-run ";
    const std::string options = line.substr(line.find(program) + program.size());
    const std::vector<std::string_view> words = split_words(options, " ");
    return {words.begin(), words.end()};
  }

  Launch launch(const Args& args) const {
    return redlock({"--config", directory_.write("conf", configuration_, 0600)})
        .args(args)
        .under(under);
  }

  TempDir directory_;
  std::string configuration_;
  std::optional<Certificates> certificates_;
  std::list<ReservedPort> tls_ports_;
  std::list<RedisServer> servers_;
  std::optional<SentinelGroup> sentinels_;
  std::optional<Cluster> cluster_;
  /// The servers that store data and are running.
  std::vector<RedisServer*> nodes_;
};

}  // namespace redlock::test::check_vs_runs
