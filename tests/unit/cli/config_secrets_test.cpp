// No text that a message can show has a password, however the configuration file is mistyped.
#include <doctest/doctest.h>

#include <algorithm>
#include <random>
#include <string>
#include <variant>
#include <vector>

#include "cli/option_table.h"
#include "support/base/temp_dir.h"
#include "support/runner/seed.h"
#include "support/runner/test_size.h"
#include "unit/cli/option_driver.h"

namespace redlock::cli {
namespace {

/// No message has these letters in this order by itself. An edit can split the password, so the
/// check looks for each repetition.
const std::string kSecretPart = "zqx";
const std::string kSecret = "zqxzqxzqx";

const Words kLinesWithSecret = {
    "redis = redis://:" + kSecret + "@host:6379/1",
    "redis = rediss://user:" + kSecret + "==@host?db=1",
    "redis = redis://host?password=" + kSecret + "==&db=1",
    "redis = redis+sentinel://:" + kSecret + "@a,b/master",
    "redis = host:6380,password=" + kSecret + "=,ssl=True",
    "export REDLOCK_RUN_REDIS='redis://a redis://:" + kSecret + "@b'",
    "redis: redis://:" + kSecret + "@host?db=1",
    "password: " + kSecret + "==",
    "password = " + kSecret,
    "REDLOCK_RUN_PASSWORD=" + kSecret,
    "password-file = " + kSecret,
    "sentinel-password-file = " + kSecret,
    "password-command = echo " + kSecret,
    kSecret + "==",
};

/// The error for a file with `text`. If the file is valid: the warnings, and unless `errors_only`,
/// the settings that later messages can show.
std::string visible_text(const test::TempDir& dir, const std::string& text, bool errors_only) {
  variables = {};
  const auto result = parse_options(
      {"--config", dir.write("conf", text + "\n" + kServerLine), "job", "true"}, fake_getenv);
  if (const auto* error = std::get_if<UsageError>(&result)) {
    std::string message = error->message;
    // The name of the directory is random.
    if (message.starts_with(dir.path())) message.erase(0, dir.path().size());
    return message;
  }
  const config::Config& config = std::get<config::Config>(result);
  std::string visible;
  for (const auto& warning : config.warnings) visible += warning;
  if (errors_only) return visible;
  const redis::TlsOptions& tls = config.servers.tls;
  for (const redis::Url& url : config.servers.urls) visible += url.address() + url.user;
  return visible + config.lock.prefix + config.output.result_file + config.output.metrics_file +
         config.tree.cgroup + config.servers.sentinel.user + tls.ca_file + tls.ca_directory +
         tls.certificate + tls.key + tls.server_name;
}

/// One line for each key of the file, with a value that is valid for most.
Words lines_of_all_keys() {
  Words lines;
  for (const Option& option : all_options()) {
    if (option.is_presettable()) lines.push_back(option.key() + " = 1");
  }
  return lines;
}

TEST_CASE(
    "a password is not shown if its line is joined to another, or is the value of another key") {
  const test::TempDir dir;
  for (const std::string& line : lines_of_all_keys()) {
    const std::string key = line.substr(0, line.size() - 1);
    for (const std::string& secret : kLinesWithSecret) {
      // Without a URL or a key, a password cannot be distinguished from a path or a user name.
      const bool is_recognizable = !secret.contains("password-file") &&
                                   !secret.starts_with("password:") && !secret.starts_with(kSecret);
      for (const std::string& text : {line + secret, line + " " + secret, key + secret}) {
        const std::string visible = visible_text(dir, text, !is_recognizable);
        CHECK_MESSAGE(!visible.contains(kSecretPart), text, " -> ", visible);
      }
    }
  }
}

TEST_CASE("no error about a mutated configuration file shows a password") {
  const test::TempDir dir;
  std::mt19937_64 random(test::test_seed());
  const auto pick = [&random](const auto& items) { return items[random() % items.size()]; };
  const Words other_lines = lines_of_all_keys();
  const std::string punctuation = "=:@/?&#;,'\" \t\n%-_";
  for (int round = 0; round < test::full_or_quick(20'000, 2'000); ++round) {
    Words lines = {pick(kLinesWithSecret), pick(other_lines), pick(other_lines)};
    std::ranges::shuffle(lines, random);
    std::string text = lines[0] + "\n" + lines[1] + "\n" + lines[2] + "\n";
    for (auto edits = random() % 4; edits > 0; --edits) {
      // Punctuation decides how a line is parsed, so half of the edits are made there.
      std::size_t at = random() % text.size();
      if (random() % 2 == 0) at = std::min(text.find_first_of(punctuation, at), text.size() - 1);
      text.replace(at, random() % 2, random() % 2, pick(punctuation));
    }
    const std::string visible = visible_text(dir, text, /*errors_only=*/true);
    REQUIRE_MESSAGE(!visible.contains(kSecretPart), text, " -> ", visible);
  }
}

}  // namespace
}  // namespace redlock::cli
