#include <doctest/doctest.h>

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/printable.h"
#include "base/secrets.h"

namespace redlock {
namespace {

TEST_CASE("mask_secrets replaces passwords and keys, and keeps the rest of a message") {
  const std::pair<const char*, const char*> rows[] = {
      {"'redis://u:p@ss@h/1': gone", "'redis://u:***@h/1': gone"},
      {"redis://:a/b+c=@h redis://:12/b@h", "redis://:***@h redis://:***@h"},
      {"redis://u:12,a/b@h redis://u:a,b=c/d@h", "redis://u:***@h redis://u:***@h"},
      {"redis://:12,a=b/c@h redis://u,x=1:pw@h", "redis://:***@h redis://u,x=1:***@h"},
      {"redis://u:a:12,b=c@h redis://u:12\"a@h", "redis://u:***@h redis://u:***@h"},
      {"redis://app:2024&Key=x9@db", "redis://app:***@db"},
      {"redis://u:1,a=b/c@h redis://u:12',b@h", "redis://u:***@h redis://u:***@h"},
      {"a=http://h:80,b=redis://u:x/y@h", "a=http://h:80,b=redis://u:***@h"},
      {"http://h/a@b redis://:x/y@h x://:a/b", "http://h/a@b redis://:***@h x://:a/b"},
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

TEST_CASE("mask_secrets keeps a list of fields in which a mail address follows a URL") {
  for (const char* text :
       {"url=http://ci.example:8080,ref=heads/main,by=ann@example.com",
        "url=http://ci:8080;s3_key=a/b;by=ann@example.com",
        "http://[::1]:80?ref=a/b&by=ann@example.com", "http://a:8080,https://b/~ann@example.com",
        R"({"url":"http://ci.example:8080","ref":"heads/main","by":"ann@example.com"})",
        R"({"url":"https://ci.example","by":"ann@example.com"})",
        "{'urls':['http://ci:8080'],'by':'ann@example.com'}"})
    CHECK(mask_secrets(text) == text);
}

TEST_CASE("the password of a server URL is found even if it resembles a list of fields") {
  const std::vector<std::string_view> expected = {"12,a=b/c"};
  CHECK(find_url_passwords("redis://u:12,a=b/c@h") == expected);
}

TEST_CASE("a long text of repeated delimiters is not searched again from each of them") {
  // With quadratic time, each of these would take hours.
  for (const char* part : {"://", "://:", "://a:b/", "://h:80,k=/@", "://a/@",
                           "://:@sha256:", "?password=&", "password=;", "-----END"}) {
    std::string text;
    while (text.size() < 2'000'000) text += part;
    text += " redis://:secret@host";

    CHECK_MESSAGE(mask_secrets(text).ends_with(" redis://:***@host"), part);
    CHECK_MESSAGE(find_url_passwords(text).back() == "secret", part);
  }
}

TEST_CASE("printable masks a secret that it would otherwise cut") {
  const std::string url = "redis://:" + std::string(30, 's') + "@host";
  CHECK(printable(url) == url);
  CHECK(printable(url, 20) == "redis://:***@host");
}

TEST_CASE("an ordinary path does not resemble the content of a file") {
  for (const char* path :
       {"key.pem", "key.pem\n", "env=prod/key", "CN=redis.example.pem",
        "certs/Production2026/redis-client/redlock-run-config",
        "certs/Production2026/redis-client/private-key.pem",
        "/run/secrets/Production2026/redis/client/private/key",
        "build/3f786850e387550fdab836ed7e6dc881de23001b/config",
        "Build/app-3F786850E387550FDAB836ED7E6DC881/Config", "{{workdir}}/x.conf",
        "{{ name }}.conf", "{workdir}/config", "{env}.conf"})
    CHECK_MESSAGE(!resembles_file_content(path), path);
}

TEST_CASE("a key or a JSON object resembles the content of a file") {
  for (const char* content :
       {"3f786850e387550fdab836ed7e6dc881", "user/3f786850e387550fdab836ed7e6dc881",
        "MHcCAQEEzQ7xzQ7xzQ7xzQ7x/abc", R"({"key":"a"})", R"({"key":"a}/b"})", "{{key:a}}", "{abc",
        "{SHA}abc/d", "redis://3f786850e387550fdab836ed7e6dc881@host/0"})
    CHECK_MESSAGE(resembles_file_content(content), content);
}

}  // namespace
}  // namespace redlock
