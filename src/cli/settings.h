// The fields that options are stored in.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "cli/option_value.h"
#include "cli/options.h"

namespace redlock::cli {

/// Most options are stored directly in the Config. The additional fields are for those that
/// options.cpp and server_options.cpp combine with other options.
struct Settings : config::Config {
  Information information = Information::version;
  std::optional<std::string> config_file;
  std::string action_source;  ///< the option that selected `action`
  int slots = 1;

  Duration ttl = Duration::seconds(30);
  std::optional<Duration> connect_timeout;
  std::optional<Duration> node_timeout;
  std::optional<Duration> kill_after;
  std::optional<Duration> kill_margin;
  std::optional<Duration> min_uptime;

  std::optional<std::string> schedule;
  std::optional<std::uint32_t> attempts;  ///< 0: no limit

  /// Where each of these opposing options was enabled.
  Origin wait_origin = Origin::none;
  Origin nonblock_origin = Origin::none;
  Origin verbose_origin = Origin::none;
  Origin quiet_origin = Origin::none;

  std::vector<OptionValue> urls;
  std::string user;
  std::string sentinel_password_file;
  std::string tls_source;  ///< an option on the command line that requires a TLS server
};

}  // namespace redlock::cli
