#include "cli/server_options.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/path.h"
#include "config/exit_code.h"
#include "redis/lock_text.h"

namespace redlock::cli {
namespace {

/// A URL and where it stands.
struct Text {
  std::string source;
  std::string url;
  int code = config::kExitUsage;  ///< if it is wrong
};

constexpr const char* kBlanks = " \t\n";

std::vector<Text> url_texts(const GivenOptions& values) {
  std::vector<Text> texts;
  for (const Given& given : values.given("redis")) {
    const int code = given.origin == Origin::file ? config::kExitConfig : config::kExitUsage;
    std::size_t at = 0;
    while (given.is_preset() &&
           (at = given.value.find_first_not_of(kBlanks, at)) != std::string::npos) {
      const std::size_t end = std::min(given.value.find_first_of(kBlanks, at), given.value.size());
      texts.push_back({given.source, given.value.substr(at, end - at), code});
      at = end;
    }
    if (!given.is_preset()) texts.push_back({given.source, given.value, code});
  }
  // Each host's own: never instead of what somebody meant to name.
  if (texts.empty() && !values.environment("REDLOCK_RUN_REDIS")) {
    texts.push_back({"--redis", "redis://127.0.0.1:6379"});
  }
  return texts;
}

std::string text_of(const GivenOptions& values, const char* long_name) {
  const std::optional<Given> given = values.last(long_name);
  return given ? given->value : "";
}

/// A variable without the end of a Windows line; nullopt if it is empty.
std::optional<std::string> variable(const GivenOptions& values, const char* name) {
  const char* const value = values.environment(name);
  std::string text = value == nullptr ? "" : value;
  if (text.ends_with('\r')) text.pop_back();
  return text.empty() ? std::nullopt : std::optional(text);
}

/// What URLs without a password get.
struct Credentials {
  std::string user;
  std::optional<std::string> password = {};
  bool changes = false;
};

Credentials read_credentials(GivenOptions& values, config::Config& options) {
  Credentials common{.user = text_of(values, "user")};
  options.servers.password = {.file = text_of(values, "password-file"),
                              .command = text_of(values, "password-command")};
  // Where that is unknown, only absolute paths will do.
  if (options.servers.password.exists()) options.servers.password.directory = current_directory();
  if (!options.servers.password.file.empty() && !options.servers.password.command.empty()) {
    values.fail("--password-file and --password-command contradict each other: give one of them");
  }
  common.changes = options.servers.password.exists();
  if (!options.servers.password.file.empty()) {
    Result<std::string> password = redis::read_password({.file = options.servers.password.file});
    if (!password.ok()) values.fail(password.error().message, config::kExitConfig);
    if (password.ok()) common.password = std::move(password).value();
  }
  for (const char* name : {"REDLOCK_RUN_PASSWORD", "REDISCLI_AUTH"}) {
    if (!common.changes && !common.password) common.password = variable(values, name);
  }
  return common;
}

void read_sentinel_login(GivenOptions& values, config::Config& options) {
  options.servers.sentinel.user = text_of(values, "sentinel-user");
  options.servers.sentinel.password = variable(values, "REDLOCK_RUN_SENTINEL_PASSWORD");
  const std::string file = text_of(values, "sentinel-password-file");
  if (file.empty()) return;
  Result<std::string> password = redis::read_password({.file = file});
  if (!password.ok()) return values.fail(password.error().message, config::kExitConfig);
  options.servers.sentinel.password = std::move(password).value();
}

void read_tls(GivenOptions& values, config::Config& options) {
  redis::TlsOptions& tls = options.servers.tls;
  tls = {.ca_file = text_of(values, "cacert"),
         .ca_directory = text_of(values, "cacertdir"),
         .certificate = text_of(values, "cert"),
         .key = text_of(values, "key"),
         .server_name = text_of(values, "sni"),
         .insecure = values.has("insecure")};
  if (tls.certificate.empty() != tls.key.empty()) {
    values.fail("--cert and --key belong together: give both");
  }
  const bool used = std::any_of(options.servers.urls.begin(), options.servers.urls.end(),
                                [](const redis::Url& server) { return server.tls; });
  // In the environment they may be for other runs.
  for (const char* name : {"cacert", "cacertdir", "cert", "sni"}) {
    const std::optional<Given> given = values.last(name);
    if (used || !given || given->is_preset()) continue;
    values.fail(
        fmt::format("--{} is for servers with TLS, and none is one: write rediss://", name));
  }
}

/// Mostly a mistake that would cost the quorum its point.
void check_listed_once(GivenOptions& values, const config::Config& options,
                       const std::string& source, const redis::Url& server) {
  for (const redis::Url& other : options.servers.urls) {
    if (!redis::certainly_same(server, other)) continue;
    const std::string one = other.display();
    const std::string two = server.display();
    return values.fail(fmt::format("{}: {} {}; a server votes once, so list each once", source, one,
                                   one == two ? "is listed twice"
                                              : fmt::format("and {} are the same server", two)),
                       config::kExitConfig);
  }
}

void read_wait_replicas(GivenOptions& values, config::Config& options) {
  constexpr std::int64_t kMost = 1000;
  options.servers.wait_replicas = values.number("wait-replicas", 0, kMost).value_or(0);
}

}  // namespace

void read_servers(GivenOptions& values, config::Config& options) {
  const Credentials common = read_credentials(values, options);
  const std::vector<Text> texts = url_texts(values);
  if (texts.empty()) {
    return values.fail(
        "REDLOCK_RUN_REDIS is empty: set it to the server that all hosts share, such as "
        "redis://lock-server");
  }
  options.servers.is_default = values.given("redis").empty();
  constexpr std::size_t kServersMost = 100;
  if (texts.size() > kServersMost) {
    return values.fail(fmt::format("{} servers are too many: {} at most; 3 or 5 are usual",
                                   texts.size(), kServersMost));
  }
  for (const Text& text : texts) {
    Result<redis::Url> url = redis::parse_url(text.url);
    if (!url) {
      return values.fail(fmt::format("{}: {}", text.source, url.error().message), text.code);
    }
    redis::Url& server = url.value();
    if (server.user.empty()) server.user = common.user;
    if (!server.password) {
      server.password = common.password;
      server.password_changes = common.changes;
    }
    check_listed_once(values, options, text.source, server);
    if (server.kind == redis::Url::Kind::cluster && !redis::fits_cluster(options.lock.key)) {
      values.fail(
          "NAME contains a '}' but no tag such as {job}: in a Redis Cluster nothing can be kept "
          "beside such a key; choose another NAME",
          config::kExitConfig);
    }
    options.servers.urls.push_back(std::move(server));
  }
  read_sentinel_login(values, options);
  read_tls(values, options);
  read_wait_replicas(values, options);
}

}  // namespace redlock::cli
