// The fields that options are stored in, and the steps that combine them into the Config.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/wall_time.h"
#include "cli/option_value.h"
#include "cli/options.h"

namespace redlock::cli {

struct CommandLine;

/// Most options are stored directly in the Config. The additional fields are for those that
/// have to be combined with other options.
struct Settings : config::Config {
  Information information = Information::version;
  std::optional<OptionValue> config_file;
  std::string action_source;  ///< the option that selected `action`
  int slots = 1;

  std::optional<Duration> ttl;  ///< nullopt for the default, and for `auto`
  bool requests_auto_ttl = false;
  std::optional<Duration> connect_timeout;
  std::optional<Duration> node_timeout;
  std::optional<Duration> kill_after;
  std::optional<Duration> kill_margin;
  std::optional<Duration> min_uptime;

  std::optional<std::string> schedule;
  std::optional<std::uint32_t> attempts;  ///< 0: no limit
  std::optional<Duration> max_delay;

  /// Where -w, -n, -v and -q were enabled, which decides between opposing options.
  Provenance wait_provenance = Provenance::none;
  Provenance nonblock_provenance = Provenance::none;
  Provenance verbose_provenance = Provenance::none;
  Provenance quiet_provenance = Provenance::none;

  std::vector<OptionValue> urls;
  std::string user;
  OptionValue password_file;
  OptionValue password_command;
  OptionValue sentinel_password_file;
  std::string tls_source;              ///< an option on the command line that requires a TLS server
  std::vector<OptionValue> tls_paths;  ///< of certificates
  OptionValue tls_key;
};

/// Completes `settings.servers`, or calls fail(). Requires `settings.lock.key`. Reads the password
/// files, so that a wrong path is reported before a server is contacted.
void resolve_servers(Settings& settings, config::GetEnv get_env);

/// Completes `settings.lock.occurrence`. Calls fail() for invalid input.
void resolve_occurrence(Settings& settings, config::GetEnv get_env, WallTime now);

/// Calls fail() if `id`, the value of --once-for, is a period or an unexpanded variable. It would
/// be the same for every run, so all runs after the first success would skip their work.
void reject_constant_id(const std::string& id);

/// Sets the timing and the minimum uptime; the servers and the occurrence must be resolved. Calls
/// fail() if the options do not fit into the TTL, and names a TTL into which they do.
void resolve_timing(Settings& settings, Duration outer_ttl);

/// The limits of a run that starts at `now`. The servers and the occurrence must be resolved.
core::WaitLimits wait_limits(const Settings& settings, WallTimeMs now);

/// Calls fail() if the arguments after the value of --schedule continue its expression, unless
/// `line` shows that the only such argument is NAME.
void check_schedule_quotes(const Settings& settings, const CommandLine& line,
                           const std::vector<std::string>& args);

/// Calls fail(), without showing the assigned value, if NAME is a variable assignment and no
/// separator follows it. `line` must have a NAME.
void check_assignment_as_name(const CommandLine& line);

/// Calls fail(), without showing the value, if a run would store a secret in its NAME, prefix or
/// ID. `line` must have a NAME.
void check_secrets(const Settings& settings, const CommandLine& line);

/// Checks the operands of a run; `line` must have a NAME. Calls fail() if that is evidently not
/// meant as the lock's name, and adds to `settings.warnings` if it may not be.
void check_operands(Settings& settings, const CommandLine& line, config::GetEnv get_env);

}  // namespace redlock::cli
