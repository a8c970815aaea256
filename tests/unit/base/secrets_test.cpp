#include <doctest/doctest.h>

#include <cstddef>
#include <random>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/printable.h"
#include "base/secrets.h"
#include "support/runner/seed.h"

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
      {"'redis://s3cret@db.example:6379/0'", "'redis://***@db.example:6379/0'"},
      {"redis://a@h,Valkeys://b/c@d@[::1]", "redis://***@h,Valkeys://***@[::1]"},
      {"redis://me@corp:s3cret@host", "redis://***@corp:***@host"},
      {"redis://host?password=s3@cret", "redis://host?password=***"},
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

TEST_CASE("no part of a generated password remains in a masked Redis URL") {
  std::mt19937_64 random(test::test_seed());
  const auto pick = [&random](const std::vector<std::string>& choices) {
    return choices[random() % choices.size()];
  };

  // These occur only in the password, on both sides of each of its other parts.
  const std::string markers = "QZqz";
  const auto marker = [&] { return markers[random() % markers.size()]; };

  for (int trial = 0; trial < 5000; ++trial) {
    const std::string user = pick({"", ":", "app:"});
    // With a colon, the first '/' after an '@' starts the path, so a password cannot have both.
    const std::string delimiter = pick({"/", "@", user.empty() ? "@/" : ":"});
    std::string password(1, marker());
    for (std::size_t parts = random() % 20; parts > 0; --parts) {
      password += pick({delimiter, "",  "a", "F", "7", "%40", "+",  "=", ".", "-", "_",     ",",
                        ";",       "&", "?", "#", "'", "\"",  "\\", "[", "]", "*", "\u00E4"});
      password += marker();
    }

    std::string text = pick({"", "cannot run '", "url=", "-r", "/srv/", "redis://a@b,"});
    text += pick({"redis", "rediss", "valkey", "valkeys", "REDIS"});
    text += pick({"", "+sentinel", "+cluster"}) + "://" + user + password;
    std::string end = "@" + pick({"db", "db.example", "127.0.0.1", "[::1]", "a:1,b"});
    end += pick({"", ":6379"});
    end += pick({"", "/0", "?db=1"});
    end += pick({"", "': not found", " by ann@example.com"});
    text += end;

    CAPTURE(text);
    const std::string masked = mask_secrets(text);
    REQUIRE(masked.find_first_of(markers) == std::string::npos);
    REQUIRE(masked.ends_with(end));
  }
}

TEST_CASE("an access token in a URL is a secret, but a user name is not") {
  const std::string token = "ghp_" + std::string(36, 'Z');
  CHECK(mask_secrets("https://" + token + "@host/a.git") == "https://***@host/a.git");
  CHECK(mask_secrets("'https://host/a?token=Z9'") == "'https://host/a?token=***'");
  CHECK(mask_secrets("https://host/a?ref=b&Private_Token=Z9&c=d") ==
        "https://host/a?ref=b&Private_Token=***&c=d");

  for (const std::string& text :
       {std::string("https://deploy-bot@host/a.git"), "https://" + token + ".example.com/@a",
        std::string("https://host/a?tokens=5"), std::string("token=5"), std::string("a?token=")})
    CHECK_MESSAGE(!has_secret(text), text);
}

TEST_CASE("the container in a URL of Azure Storage is not a token") {
  const std::string container = "insights-logs-networksecuritygroupflowevent";
  for (const std::string start : {"wasb", "wasbs", "abfs", "abfss", "ABFSS", "copy:abfss"})
    CHECK_MESSAGE(!has_secret(start + "://" + container + "@account/x"), start);

  for (const std::string& text :
       {"https://" + container + "@account/x", "myabfss://" + container + "@account/x",
        "://" + container + "@account/x", "abfss://" + container + ":key@account/x",
        "abfss://" + container + "@account/x?sas_token=Z9",
        "abfss://" + std::string(64, 'f') + "@account/x",
        "abfss://ghp_" + std::string(36, 'Z') + "@account/x"})
    CHECK_MESSAGE(has_secret(text), text);
}

TEST_CASE("mask_secrets keeps text without a secret") {
  for (const char* text :
       {"", "ssh://git@host", "unix://app@/run/redis", "redis+unix://app@/run/redis",
        "etcd+cluster://app@host", "redis://@host", "redis://USER@host", "redis://host by ann@host",
        "redis://host:6379/0,ann@host", "https://host:8080/a@b", "redis://[::1]/a@b",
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
  for (const char* part :
       {"://", "://:", "://a:b/", "://h:80,k=/@", "://a/@", "://:@sha256:", "?password=&",
        "password=;", "?a", "&token=&", "-----END", "redis://", "redis://a@", "redis://a/"}) {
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

}  // namespace
}  // namespace redlock
