#include "cli/options.h"

#include <fmt/format.h>
#include <signal.h>

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include "base/assert.h"
#include "base/duration.h"
#include "base/path.h"
#include "base/small_file.h"
#include "cli/given_options.h"
#include "cli/server_options.h"
#include "config/exit_code.h"
#include "os/signal_name.h"
#include "redis/lock_text.h"
#include "redis/url.h"

namespace redlock::cli {
namespace {

/// The shell of the user. That of a service account refuses to run anything, and /bin/sh takes its
/// place.
std::string shell_of(const char* variable) {
  const std::string_view shell = variable == nullptr ? "" : variable;
  const bool runs = !shell.empty() && !shell.ends_with("/nologin") && !shell.ends_with("/false");
  return runs ? variable : "/bin/sh";
}

/// Messages and keys would show the password.
bool is_url_with_password(std::string_view name) {
  return redis::is_url(name) && name.find('@') != std::string_view::npos;
}

/// U+2013, U+2014 or U+2212.
bool begins_with_long_dash(std::string_view name) {
  return name.starts_with("\xE2\x80\x93") || name.starts_with("\xE2\x80\x94") ||
         name.starts_with("\xE2\x88\x92");
}

class Parser {
 public:
  explicit Parser(config::GetEnv get_env) : values_(get_env) {}

  std::variant<config::Config, Information, UsageError> parse(const std::vector<std::string>& args);

 private:
  void read_all();
  void read_action();
  bool names_one();
  void read_name();
  void read_glob();
  void read_command();
  void read_slots();
  void read_wait();
  void read_keeping();
  void read_timing();
  void read_supervision();
  void read_rest();

  GivenOptions values_;
  config::Config options_;
};

std::variant<config::Config, Information, UsageError> Parser::parse(
    const std::vector<std::string>& args) {
  if (const auto other = values_.parse(args)) {
    return std::visit(
        [](const auto& what) -> std::variant<config::Config, Information, UsageError> {
          return what;
        },
        *other);
  }
  read_all();
  if (!values_.mistake()) return options_;
  UsageError mistake = *values_.mistake();
  mistake.json = options_.output.json;
  return mistake;
}

void Parser::read_all() {
  if (values_.has("no-fork")) {
    values_.fail(
        "-F, --no-fork is refused: redlock-run has to stay beside COMMAND to renew the lease");
  }
  options_.output.json = values_.has("json");
  read_action();
  const std::optional<Given> prefix = values_.last("prefix");
  options_.lock.prefix = prefix ? prefix->value : "lock:";
  constexpr std::size_t kPrefixMost = 1024;
  if (options_.lock.prefix.size() > kPrefixMost) values_.fail("--prefix is longer than 1024 bytes");
  // It would go into the key, and every host that has another line would have another lock.
  const bool quoted = options_.lock.prefix.starts_with('"') ||
                      options_.lock.prefix.starts_with('\'') ||
                      options_.lock.prefix.find(" #") != std::string::npos;
  const bool odd =
      options_.lock.prefix.find_first_of("\"'#") != std::string::npos ||
      options_.lock.prefix.find(" ;") != std::string::npos ||
      options_.lock.prefix.find("\xE2\x80\x9C") != std::string::npos;  // U+201C, a quote
  if (prefix && ((prefix->is_preset() && quoted) || (prefix->origin == Origin::file && odd))) {
    values_.reject(*prefix,
                   "has a quote or a comment in it: values stand without quotes, and comments on "
                   "lines of their own");
  }
  if (names_one()) {
    read_name();
  } else {
    read_glob();
  }
  read_servers(values_, options_);
  read_slots();
  read_wait();
  read_keeping();
  read_timing();
  read_supervision();
  read_rest();
  // Last: an option without its value has taken NAME for it, and that is the mistake to report.
  if (options_.action == config::Action::run) read_command();
}

void Parser::read_action() {
  const char* given = nullptr;
  for (const auto& [name, action] :
       {std::pair{"status", config::Action::status}, std::pair{"list", config::Action::list},
        std::pair{"history", config::Action::history},
        std::pair{"break", config::Action::break_lock},
        std::pair{"check", config::Action::check}}) {
    if (!values_.has(name)) continue;
    if (given != nullptr) {
      return values_.fail(fmt::format("--{} and --{}: give one of them", given, name));
    }
    given = name;
    options_.action = action;
  }
  options_.inspect.assume_yes = values_.has("yes");
  if (options_.inspect.assume_yes && options_.action != config::Action::break_lock) {
    return values_.fail("--yes goes with --break");
  }
  options_.inspect.within = values_.duration("within");
  if (options_.inspect.within && options_.action != config::Action::history) {
    return values_.fail("--within goes with --history");
  }
  const std::vector<std::string>& rest = values_.line().rest;
  if (given == nullptr || rest.empty()) return;
  values_.fail(fmt::format("--{}: unexpected argument '{}'; it runs no COMMAND", given, rest[0]));
}

/// Whether the action is about one lock. --history is, if its argument is no pattern.
bool Parser::names_one() {
  const std::optional<std::string>& name = values_.line().name;
  switch (options_.action) {
    case config::Action::run:
    case config::Action::status:
    case config::Action::break_lock:
      return true;
    case config::Action::history:
      return name && name->find_first_of("*?") == std::string::npos;
    case config::Action::list:
    case config::Action::check:
      return false;
  }
  RR_ASSERT(false);
  return false;
}

/// --list and --history may have one.
void Parser::read_glob() {
  const std::optional<std::string>& glob = values_.line().name;
  if (!glob) return;
  if (options_.action == config::Action::check) {
    return values_.fail(fmt::format("--check is about the servers, not about '{}'", *glob));
  }
  options_.inspect.glob = *glob;
}

void Parser::read_name() {
  if (!values_.line().name) {
    return values_.fail(options_.action == config::Action::run
                            ? "NAME and COMMAND are missing; see --help"
                            : "NAME is missing; see --help");
  }
  if (values_.line().name->empty()) return values_.fail("NAME is empty");
  if (values_.line().name->size() > 1024) return values_.fail("NAME is longer than 1024 bytes");
  if (is_url_with_password(*values_.line().name)) {
    return values_.fail("NAME is the URL of a server: write -r before each of them");
  }
  if (begins_with_long_dash(*values_.line().name)) {
    return values_.fail("NAME begins with a long dash, as web pages print it: type -");
  }
  options_.lock.name = LockName(*values_.line().name);
  const Result<LockKey> key = redis::make_lock_key(options_.lock.prefix, options_.lock.name);
  if (!key) return values_.fail(key.error().message);
  options_.lock.key = key.value();
}

void Parser::read_command() {
  if (!values_.line().name) return;
  std::vector<std::string>& rest = values_.line().rest;
  if (!rest.empty() && (rest.front() == "-c" || rest.front() == "--command")) {
    if (rest.size() != 2) {
      return values_.fail(rest.front() + " takes exactly one argument, the command for the shell");
    }
    options_.job.command = {shell_of(values_.environment("SHELL")), "-c", rest[1]};
    return;
  }
  if (!rest.empty() && rest.front() == "--") rest.erase(rest.begin());
  if (rest.empty())
    return values_.fail(
        fmt::format("COMMAND is missing: '{}' is taken for NAME", *values_.line().name));
  if (rest.front().empty()) return values_.fail("COMMAND is an empty string");
  options_.job.command = std::move(rest);
}

void Parser::read_slots() {
  constexpr std::int64_t kMost = 1000;
  const std::optional<std::int64_t> slots = values_.number("slots", 1, kMost);
  const bool cluster =
      std::any_of(options_.servers.urls.begin(), options_.servers.urls.end(),
                  [](const redis::Url& url) { return url.kind == redis::Url::Kind::cluster; });
  if (cluster && slots.value_or(1) == 1)
    options_.lock.key = redis::key_in_cluster(options_.lock.key);
  options_.lock.slot_keys =
      redis::slot_keys(options_.lock.key, static_cast<std::uint32_t>(slots.value_or(1)), cluster);
}

/// The one from the nearer source wins. Given in the same place, they contradict each other.
void Parser::read_wait() {
  const std::optional<Given> wait = values_.last("wait");
  const std::optional<Duration> span = values_.duration("wait");
  const GivenOptions::Times nonblock = values_.times("nonblock");
  if (!span) return;
  if (nonblock.count > 0 && *span > Duration()) {
    if (nonblock.origin > wait->origin) return;
    if (nonblock.origin == wait->origin) {
      return values_.fail("-n and -w contradict each other: give one of them");
    }
  }
  options_.lock.wait = *span;
}

void Parser::read_keeping() {
  for (const auto& [name, span] : {std::pair{"min-hold", &options_.lock.min_hold},
                                   std::pair{"once-per", &options_.lock.once_per}}) {
    *span = values_.duration(name).value_or(Duration());
    if (*span > Duration()) {
      options_.lock.hold_options.push_back({name, values_.last(name)->is_preset()});
    }
    if (*span <= core::kMaxTtl) continue;
    values_.fail(fmt::format("--{}: {} is more than {}", name, format_duration(*span),
                             format_duration(core::kMaxTtl)));
  }
}

void Parser::read_timing() {
  const Duration ttl = values_.duration("ttl").value_or(Duration::seconds(30));
  core::Timing timing = core::Timing::for_ttl(ttl);
  const std::optional<Duration> node_timeout = values_.duration("node-timeout");
  if (node_timeout == Duration())
    values_.fail("--node-timeout 0 would leave no time for an answer");
  const std::optional<Duration> kill_after = values_.duration("kill-after");
  const std::optional<Duration> kill_margin = values_.duration("kill-margin");
  timing.node_timeout = node_timeout.value_or(timing.node_timeout);
  timing.strict_node_timeout = node_timeout.has_value();
  timing.connect_timeout = values_.duration("connect-timeout").value_or(timing.connect_timeout);
  if (timing.connect_timeout == Duration()) {
    values_.fail("--connect-timeout must be greater than 0; use inf for no limit");
  }
  timing.kill_after = kill_after.value_or(timing.kill_after);
  timing.kill_margin = kill_margin.value_or(timing.kill_margin);
  options_.job.kill_after_given = kill_after.has_value();
  const Duration usual = options_.servers.urls.size() >= 3 ? ttl : Duration();
  options_.lock.min_uptime = values_.duration("min-uptime").value_or(usual);
  if (options_.lock.min_uptime > core::kMaxTtl) {
    values_.fail(fmt::format("--min-uptime: {} is more than {}",
                             format_duration(options_.lock.min_uptime),
                             format_duration(core::kMaxTtl)));
  }
  options_.lock.timing = timing;
  switch (core::check(timing)) {
    case core::TimingFault::none:
      break;
    case core::TimingFault::ttl_out_of_range:
      values_.fail(fmt::format("--ttl: {} is not between 500ms and 30d",
                               values_.last("ttl").value_or(Given()).value));
      break;
    case core::TimingFault::node_timeout_too_long:
      values_.fail(
          fmt::format("--node-timeout {} must be shorter than the renewal interval, ttl/3 = {}",
                      format_duration(timing.node_timeout), format_duration(timing.renew_interval)),
          config::kExitConfig);
      break;
    case core::TimingFault::does_not_fit:
      values_.fail(
          fmt::format(
              "--ttl {} is too short: renewal interval {} + 2 x node timeout {} + --kill-after {} "
              "+ --kill-margin {} + drift {} = {}; raise --ttl or lower the others",
              format_duration(ttl), format_duration(timing.renew_interval),
              format_duration(timing.node_timeout), format_duration(timing.kill_after),
              format_duration(timing.kill_margin), format_duration(timing.drift()),
              format_duration(core::least_ttl(timing))),
          config::kExitConfig);
      break;
  }
}

void Parser::read_supervision() {
  options_.job.stop_signal = SIGTERM;
  if (const std::optional<Given> name = values_.last("signal")) {
    const std::optional<int> signal = os::parse_signal(name->value);
    if (!signal) values_.reject(*name, "is not a signal");
    options_.job.stop_signal = signal.value_or(SIGTERM);
  }
  if (const std::optional<Duration> max_run = values_.duration("max-run")) {
    options_.job.max_run = *max_run == Duration() ? Duration::infinite() : *max_run;
  }
  options_.job.leftover =
      values_
          .choice<core::Leftover>("leftover", {{"wait", core::Leftover::wait},
                                               {"kill", core::Leftover::kill},
                                               {"release", core::Leftover::release}})
          .value_or(core::Leftover::wait);
  options_.job.group = values_
                           .choice<config::Group>("pgrp", {{"auto", config::Group::automatic},
                                                           {"share", config::Group::share},
                                                           {"own", config::Group::own}})
                           .value_or(config::Group::automatic);
  const std::optional<config::Notify> notify =
      values_.choice<config::Notify>("notify", {{"self", config::Notify::self},
                                                {"child", config::Notify::child},
                                                {"off", config::Notify::off}});
  options_.job.notify = notify.value_or(config::Notify::self);
  options_.job.notify_given = notify.has_value();
  if (const std::optional<Given> cgroup = values_.last("cgroup")) {
    if (cgroup->value.empty()) values_.fail("--cgroup is empty: write off, auto or a directory");
    options_.job.cgroup = cgroup->value;
  }
}

void Parser::read_rest() {
  options_.output.held_code =
      static_cast<int>(values_.number("conflict-exit-code", 0, 255).value_or(config::kExitHeld));
  options_.lock.on_error =
      values_
          .choice<config::OnError>("on-error", {{"fail", config::OnError::fail},
                                                {"skip", config::OnError::skip},
                                                {"run", config::OnError::run}})
          .value_or(config::OnError::fail);
  options_.lock.on_lost =
      values_
          .choice<config::OnLost>("on-lost", {{"stop", config::OnLost::stop},
                                              {"retake", config::OnLost::retake},
                                              {"warn", config::OnLost::warn}})
          .value_or(config::OnLost::stop);
  const GivenOptions::Times verbose = values_.times("verbose");
  if (verbose.count == 1) options_.output.log_level = LogLevel::info;
  if (verbose.count > 1) options_.output.log_level = LogLevel::debug;
  const GivenOptions::Times quiet = values_.times("quiet");
  if (quiet.count > 0 && quiet.origin >= verbose.origin)
    options_.output.log_level = LogLevel::error;
  for (const auto& [name, file] : {std::pair{"result-file", &options_.output.result_file},
                                   std::pair{"metrics-file", &options_.output.metrics_file}}) {
    const std::optional<Given> path = values_.last(name);
    if (!path) continue;
    if (path->value.empty()) values_.fail(fmt::format("--{} is empty", name));
    // When the file is written, our working directory is another one.
    *file = absolute_path(path->value);
    // We close what we inherited when COMMAND has started.
    for (const char* const inherited : {"/dev/std", "/dev/fd/", "/proc/self/"}) {
      if (file->starts_with(inherited)) values_.reject(*path, "is COMMAND's; name a file");
    }
  }
}

}  // namespace

std::variant<config::Config, Information, UsageError> parse_options(
    const std::vector<std::string>& args, config::GetEnv get_env) {
  return Parser(get_env).parse(args);
}

}  // namespace redlock::cli
