#include <doctest/doctest.h>

#include <string>
#include <utility>

#include "base/printable.h"
#include "base/secrets.h"

namespace redlock {
namespace {

TEST_CASE("mask_secrets replaces passwords and keys, and keeps the rest of a message") {
  const std::pair<const char*, const char*> rows[] = {
      {"'redis://u:p@ss@h/1': gone", "'redis://u:***@h/1': gone"},
      {"redis://:a/b+c=@h redis://:12/b@h", "redis://:***@h redis://:***@h"},
      {"https://ci:token@host/module@v1", "https://ci:***@host/module@v1"},
      {"'redis://h?password=abc&db=1'", "'redis://h?password=***&db=1'"},
      {"invalid value 'h,Password=abc'; see", "invalid value 'h,Password=***'; see"},
      {"PGPASSWORD='a b' psql", "PGPASSWORD=*** psql"},
      {"redis://h?password='a'b", "redis://h?password=***"},
      {"Server=db;Password=a&b;", "Server=db;Password=***;"},
      {"'-----BEGIN KEY-----\nabc\n-----END KEY-----' is", "'***' is"},
      {"key -----BEGIN KEY----- abc", "key ***"}};

  for (const auto& [text, masked] : rows) {
    CHECK(mask_secrets(text) == masked);
    CHECK(mask_secrets(masked) == masked);
  }
}

TEST_CASE("mask_secrets keeps text without a secret") {
  for (const char* text :
       {"", "redis://user@host:6379/0", "https://host:8080/a@b", "redis://[::1]/a@b",
        "unix:///run/a:b@c", "redis://:@host", "redis://:PASSWORD@host",
        "password=", "docker://alpine:3.19@sha256:abcd"}) {
    CHECK(mask_secrets(text) == text);
    CHECK(!has_secret(text));
  }
}

TEST_CASE("printable masks a secret that it would otherwise cut") {
  const std::string url = "redis://:" + std::string(30, 's') + "@host";
  CHECK(printable(url) == url);
  CHECK(printable(url, 20) == "redis://:***@host");
}

TEST_CASE("an ordinary path does not resemble the content of a file") {
  for (const char* path : {"key.pem", "key.pem\n", "env=prod/key", "CN=redis.example.pem",
                           "certs/Production2026/redis-client/redlock-run-config",
                           "certs/Production2026/redis-client/private-key.pem",
                           "/run/secrets/Production2026/redis/client/private/key"})
    CHECK_MESSAGE(!resembles_file_content(path), path);
}

}  // namespace
}  // namespace redlock
