// Combines the options for server URLs, credentials and TLS.
#include <fmt/format.h>

#include <algorithm>
#include <climits>
#include <map>
#include <utility>
#include <vector>

#include "base/files.h"
#include "base/printable.h"
#include "base/text.h"
#include "cli/settings.h"
#include "redis/url.h"
#include "store/keys.h"

namespace redlock::cli {
namespace {

/// Translates a StackExchange.Redis connection string as Azure shows it, such as
/// `host:6380,password=secret,ssl=True`, to a URL with USER and PASSWORD in place of the
/// credentials. For a value from the file, the other parts are placeholders too. Returns nullopt if
/// the value is not a valid connection string with options.
std::optional<std::string> url_for_connection_string(const OptionValue& value) {
  std::string_view text = value.text;
  std::vector<std::string_view> hosts;
  std::map<std::string, std::string> options;
  while (!text.empty()) {
    std::string_view field = trim_blanks(take_field(text, ","));
    if (field.contains('=')) {
      const std::string name = ascii_lower(trim_blanks(take_field(field, "=")));
      options[name] = trim_blanks(field);
    } else if (options.empty()) {  // ignore a later field: it may be part of a password
      if (field.find_first_of("@/") != std::string_view::npos) return std::nullopt;
      hosts.push_back(field);
    }
  }
  if (hosts.empty() || options.empty()) return std::nullopt;

  const bool tls = options.contains("ssl") && ascii_lower(options["ssl"]) != "false";
  const bool sentinel = options.contains("servicename");
  std::string url = tls ? "rediss" : "redis";
  if (sentinel) {
    url += "+sentinel";
  } else if (hosts.size() > 1) {
    url += "+cluster";
  }
  url += "://";
  if (options.contains("user")) url += "USER";
  if (options.contains("password")) url += ":PASSWORD";
  if (!url.ends_with('/')) url += '@';

  const std::string start = url;
  for (const std::string_view host : hosts) {
    // Add the port 6380, which StackExchange.Redis uses by default with TLS, but a URL does not.
    const bool needs_port = tls && !sentinel && !host.contains(':');
    url.append(host).append(needs_port ? ":6380," : ",");
  }
  url.pop_back();
  for (const char* const name : {"servicename", "defaultdatabase"}) {
    if (options.contains(name)) url.append("/").append(options[name]);
  }

  if (!redis::parse_url(url)) return std::nullopt;
  if (value.provenance != Provenance::file) return url;
  return start + (sentinel ? "HOST:PORT/MASTER" : "HOST:PORT");
}

/// There is no default server, because each host would lock on its own. The two configuration files
/// are not merged either, because the password of one would be sent to the server of the other.
[[noreturn]] void reject_missing_server(const Settings& settings, config::GetEnv get_env) {
  const config::Sources& sources = settings.sources;
  const auto shown = [](const std::string& path) { return printable(path, PATH_MAX); };

  std::string text = "no server is named";
  if (!sources.file.empty()) text += " in " + shown(sources.file);
  if (!sources.hidden_file.empty())
    text += ", which is read instead of " + shown(sources.hidden_file);
  if (get_env("REDLOCK_RUN_REDIS") != nullptr) text += ", and REDLOCK_RUN_REDIS is empty";

  fail(fmt::format("{}; use -r URL, or add 'redis = URL' to {}", text,
                   is_regular_file(sources.file) ? shown(sources.file) : "/etc/redlock-run.conf"),
       config::kExitConfig);
}

/// Returns one value per server URL, splitting presets at whitespace.
std::vector<OptionValue> split_urls(const std::vector<OptionValue>& values) {
  constexpr std::size_t kMaxServers = 100;
  std::vector<OptionValue> urls;
  for (const OptionValue& value : values) {
    // Detect a connection string before splitting, because it may contain spaces.
    if (const auto url = url_for_connection_string(value)) {
      value.reject("connection strings are not supported; use the URL " + *url);
    }

    if (!value.is_preset()) {
      urls.push_back(value);
      continue;
    }

    // Reject an empty value even beside others: with fewer servers, this host has another majority.
    const std::vector<std::string_view> words = split_words(value.text);
    if (words.empty()) value.reject("the URL is missing; add it, or remove the setting");
    for (const std::string_view url : words)
      urls.push_back({std::string(url), value.provenance, value.source});
  }

  if (urls.size() > kMaxServers) {
    fail(fmt::format("too many servers: {} (at most {}; 3 or 5 is typical)", urls.size(),
                     kMaxServers));
  }
  return urls;
}

/// Returns the variable's `value` without a trailing CR, or nullopt if it is unset or empty.
std::optional<std::string> password_from_variable(const char* value) {
  std::string text = or_empty(value);
  if (text.ends_with('\r')) text.pop_back();
  return text.empty() ? std::nullopt : std::optional(text);
}

std::string password_from_file(const OptionValue& path) {
  path.reject_unless_path();

  Result<std::string> password = redis::read_password({.file = path.text});
  if (!password) fail(password.error().message, config::kExitConfig);
  return std::move(password).value();
}

/// Between --password-file and --password-command, the provenance with the higher precedence wins.
redis::PasswordSource password_source(const Settings& settings) {
  // An empty value only cancels its own option, so it must not override the other one.
  const auto provenance_of = [](const OptionValue& value) {
    return value.text.empty() ? Provenance::none : value.provenance;
  };
  const Provenance file = provenance_of(settings.password_file);
  const Provenance command = provenance_of(settings.password_command);
  if (file == command && file != Provenance::none)
    fail("--password-file and --password-command are mutually exclusive");

  redis::PasswordSource source;
  if (file > command) source.file = settings.password_file.text;
  if (command > file) source.command = settings.password_command.text;
  if (source.exists()) source.directory = current_directory();
  return source;
}

/// The password for URLs without one. A password command is not run until a connection needs it.
std::optional<std::string> default_password(const Settings& settings, config::GetEnv get_env) {
  const redis::PasswordSource& source = settings.servers.password;
  if (!source.command.empty()) return std::nullopt;
  if (!source.file.empty()) return password_from_file(settings.password_file);
  if (auto password = password_from_variable(get_env("REDLOCK_RUN_PASSWORD"))) return password;
  return password_from_variable(get_env("REDISCLI_AUTH"));
}

/// Parses one URL. Also rejects a duplicate, which would get two votes in the quorum.
redis::Url parse_server(const Settings& settings, const OptionValue& value) {
  Result<redis::Url> url = redis::parse_url(value.text);
  if (!url) value.reject(url.error().message);

  // Reject a URL whose verification parameter contradicts the presence or absence of --insecure.
  if (const bool insecure = settings.servers.tls.insecure; url.value().verify == insecure) {
    value.reject(insecure
                     ? "a parameter of the URL requires certificate verification, but --insecure "
                       "is set; remove one of them"
                     : "a parameter of the URL disables certificate verification; remove it and "
                       "use --cacert FILE for a private CA, or confirm it with --insecure");
  }

  for (const redis::Url& other : settings.servers.urls) {
    if (!redis::is_same_server(url.value(), other)) continue;
    const std::string first = other.display();
    const std::string second = url.value().display();
    const std::string problem =
        first == second ? "is listed twice" : fmt::format("and {} are the same server", second);
    fail(fmt::format("{}: {} {}; list each server once", value.source, first, problem),
         config::kExitConfig);
  }

  if (url.value().kind == redis::Url::Kind::cluster && !store::fits_cluster(settings.lock.key)) {
    fail(
        "NAME contains '}' but no hash tag such as {job}, so Redis Cluster cannot store the lock's "
        "keys in one hash slot; choose another NAME",
        config::kExitConfig);
  }

  return std::move(url).value();
}

}  // namespace

void resolve_servers(Settings& settings, config::GetEnv get_env) {
  if (settings.urls.empty()) reject_missing_server(settings, get_env);

  redis::ServerConfig& servers = settings.servers;
  servers.password = password_source(settings);

  const std::optional<std::string> password = default_password(settings, get_env);
  for (const OptionValue& value : split_urls(settings.urls)) {
    redis::Url& url = servers.urls.emplace_back(parse_server(settings, value));
    if (url.user.empty()) url.user = settings.user;
    // If REDLOCK_TOKEN is set, we are in a nested run, whose password variables have been removed.
    url.password_withheld = get_env("REDLOCK_TOKEN") != nullptr;
    if (url.password) continue;
    url.password = password;
    url.password_changes = servers.password.exists();
  }

  if (settings.sentinel_password_file.text.empty()) {
    servers.sentinel.password = password_from_variable(get_env("REDLOCK_RUN_SENTINEL_PASSWORD"));
  } else {
    servers.sentinel.password = password_from_file(settings.sentinel_password_file);
  }

  if (servers.tls.certificate.empty() != servers.tls.key.empty()) {
    fail("--cert and --key must be used together");
  }
  if (std::ranges::any_of(servers.urls, &redis::Url::tls)) {
    for (const OptionValue& path : settings.tls_paths) path.reject_unless_plain_path();
    settings.tls_key.reject_unless_path();
  } else if (!settings.tls_source.empty()) {
    fail(settings.tls_source +
         " requires a TLS server; use a URL that begins with rediss instead of redis");
  }
}

}  // namespace redlock::cli
