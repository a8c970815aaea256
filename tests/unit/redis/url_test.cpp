#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "redis/url.h"
#include "support/base/text.h"

namespace redlock::redis {
namespace {

using namespace std::string_literals;

Url good(const std::string& text) {
  CAPTURE(text);
  const auto url = parse_url(text);
  REQUIRE_MESSAGE(url.has_value(), url.error().message);
  return url.value();
}

std::string parse_error(const std::string& text) {
  CAPTURE(text);
  const auto url = parse_url(text);
  REQUIRE(!url.has_value());
  return url.error().message;
}

using test::contains;

TEST_CASE("the parts of a redis:// URL") {
  const Url plain = good("redis://db.example");
  CHECK(plain.endpoints[0].host == "db.example");
  CHECK(plain.endpoints[0].port == 6379);
  CHECK(plain.db == 0);
  CHECK(plain.user.empty());
  CHECK(!plain.password);

  const Url full = good("redis://ann:s3cret@10.0.0.1:7001/12");
  CHECK(full.user == "ann");
  CHECK(full.password == "s3cret");
  CHECK(full.endpoints[0].host == "10.0.0.1");
  CHECK(full.endpoints[0].port == 7001);
  CHECK(full.db == 12);

  CHECK(good("REDIS://h:65535/").endpoints[0].port == 65535);
  CHECK(good("redis://h:1").endpoints[0].port == 1);
  CHECK(good("redis://h/2147483647").db == 2147483647);
}

TEST_CASE("credentials with and without a user or password") {
  CHECK(good("redis://:pw@h").user.empty());
  CHECK(good("redis://:pw@h").password == "pw");
  CHECK(good("redis://ann@h").user == "ann");
  CHECK(!good("redis://ann@h").password);
  CHECK(!good("redis://ann:@h").password);
  CHECK(good("redis://:a:b@h").password == "a:b");
  CHECK(good("redis://:a@b@h").password == "a@b");
  CHECK(good("redis://:a\tb@h").password == "a\tb");
  CHECK(good("redis://@h").endpoints[0].host == "h");
}

TEST_CASE("%XX is decoded; '+' and '=' are literal") {
  CHECK(good("redis://:a%40b%3A%2F%3F%23%25+%20=@h").password == "a@b:/?#%+ =");
  CHECK(good("redis://:+%2B%2b=@h").password == "+++=");
  CHECK(good("redis://%61nn:%00@h").user == "ann");
  CHECK(good("redis://%61nn:%00@h").password == "\0"s);
}

TEST_CASE("IPv6 addresses are enclosed in brackets") {
  CHECK(good("redis://[::1]").endpoints[0].host == "::1");
  CHECK(good("redis://[fe80::1%25eth0]:7").endpoints[0].host == "fe80::1%eth0");
  CHECK(good("redis://[fe80::1%25eth0]:7").address() == "redis://[fe80::1%25eth0]:7");
  CHECK(good("redis://:pw@[2001:db8::1]:7000/3").endpoints[0].host == "2001:db8::1");
  CHECK(good("redis://:pw@[2001:db8::1]:7000/3").endpoints[0].port == 7000);
}

TEST_CASE("unix sockets") {
  const Url url = good("unix:///run/redis/redis.sock");
  CHECK(url.endpoints[0].socket_path == "/run/redis/redis.sock");
  CHECK(url.endpoints[0].host.empty());
  CHECK(url.db == 0);
  CHECK(good("unix:///tmp/a%20b%3Fc+d@e?db=3").endpoints[0].socket_path == "/tmp/a b?c+d@e");
  CHECK(good("unix:///tmp/a%20b%3Fc+d@e?db=3").db == 3);
  CHECK(good("unix://ann:pw@/tmp/s").password == "pw");
  CHECK(good("unix:///" + std::string(106, 's')).endpoints[0].socket_path.size() == 107);
}

TEST_CASE("the display name contains no credentials") {
  CHECK(good("redis://ann:s3cret@h").display() == "h:6379");
  CHECK(good("redis://ann:s3cret@[::1]:7/2").display() == "[::1]:7");
  CHECK(good("unix://ann:s3cret@/tmp/s?db=2").display() == "unix:/tmp/s");
  CHECK(good("unix:///tmp/a%0Ab").display() == "unix:/tmp/a\\x0ab");
}

TEST_CASE("a malformed URL is rejected with the cause and a valid example") {
  struct Row {
    std::string url;
    std::string fault;
  };
  const std::vector<Row> rows = {
      {"", "must begin with redis://"},
      {"redis", "must begin with redis://"},
      {"redis:/h", "must begin with redis://"},
      {"http://h", "must begin with redis://"},
      {"h:6379", "must begin with redis://"},
      {"redis://", "the host is missing"},
      {"redis:///0", "the host is missing"},
      {"redis://:1234", "the host is missing"},
      {"redis://:sesame@", "the host is missing"},
      {"redis://:sesame@:6379", "the host is missing"},
      {"redis://h:", "the port must be"},
      {"redis://h:0", "the port must be"},
      {"redis://h:65536", "the port must be"},
      {"redis://h:-1", "the port must be"},
      {"redis://h:+1", "the port must be"},
      {"redis://h: 1", "%20"},
      {"redis://:sesame word@h", "%20"},
      {"redis://ann:sesame", "the port must be"},
      {"redis://h/x", "the database must be"},
      {"redis://h/-1", "the database must be"},
      {"redis://h/1/2", "the database must be"},
      {"redis://h/2147483648", "the database must be"},
      {"redis://h/99999999999", "the database must be"},
      {"redis://h/0?db=1", "two different databases"},
      {"redis://h/1?x=1", "parameter 1 of the query is not supported"},
      {"redis://h?password=a&sesame=b", "parameter 2 of the query"},
      {"redis://h?password:sesame==", "parameter 1 of the query"},
      {"redis://h?password=a&sesame", "NAME=VALUE"},
      {"redis://h?password=a\tsesame", "invisible character U+0009"},
      {"redis://h?password=a\bsesame", "invisible character U+0008"},
      {" redis://:sesame@h", "it contains a space"},
      {"\tredis://h", "invisible character U+0009"},
      {"\uFEFFredis://h", "invisible character U+FEFF"},
      {"redis://h ", "it contains a space"},
      {"redis://:sesame@h:1\n", "invisible character U+000A"},
      {"redis://h/0\r", "invisible character U+000D"},
      {"redis://h:1\u00A0", "invisible character U+00A0"},
      {"redis ://h", "it contains a space"},
      {"redis://h:1\n/0", "invisible character U+000A"},
      {"redis://a redis://b", "more than one URL"},
      {"redis://a\nredis://:sesame@b", "more than one URL"},
      {"redis://:sesame\t@h:x", "the port must be"},
      {"redis://h?password=a@sesame", "%40"},
      {"redis://:a@h?password=sesame", "contradicts"},
      {"redis://h?ssl=true&tls=false", "contradicts"},
      {"redis://h?ssl=maybe", "true or false"},
      {"redis://h?ssl_cert_reqs=required", "requires rediss://"},
      {"redis://h?ssl=1&ssl_cert_reqs=required&skip_verify=1", "contradicts"},
      {"redis://h?ssl=1&ssl_check_hostname=false", "--sni"},
      {"redis://h?ssl=1&ssl_ca_certs=/ca.pem", "--cacert FILE"},
      {"redis://h?keyPrefix=app", "--prefix"},
      {"redis://h/1#x", "'#' is not allowed"},
      {"redis://h#x", "'#' is not allowed"},
      {"redis://::1", "in brackets"},
      {"redis://:sesame@::1:6379", "in brackets"},
      {"redis://[::1", "has no ']'"},
      {"redis://[h]", "an IPv6 address"},
      {"redis://[]", "an IPv6 address"},
      {"redis://[::1%00]", "an IPv6 address"},
      {"redis://[fe80::1%eth0]", "[fe80::1%25eth0]"},
      {"redis://[fe80::1%31]", "an IPv6 address"},
      {"redis://[fe80::1%25]", "an IPv6 address"},
      {"redis://[fe80::1%25a%0A]", "an IPv6 address"},
      {"redis://[::1]6379", "only a port may follow"},
      {"redis://[::1]:x", "the port must be"},
      {"redis://h%", "two hexadecimal digits"},
      {"redis://:sesame%4@h", "two hexadecimal digits"},
      {"redis://:sesame%zz@h", "two hexadecimal digits"},
      {"redis://ann%:sesame@h", "two hexadecimal digits"},
      {"redis://:sesame/oh@h", "%2F, %3F or %23"},
      {"redis://:sesame?oh@h", "%2F, %3F or %23"},
      {"redis://:sesame#oh@h", "%2F, %3F or %23"},
      {"redis://a b", "%20"},
      {"redis://a%0Ab", "an invalid character"},
      {"redis://a%00b", "an invalid character"},
      {"unix://", "the path of the socket is missing"},
      {"unix:///", "the path of the socket is missing"},
      {"unix:///?db=1", "the path of the socket is missing"},
      {"unix://tmp/s", "three slashes"},
      {"unix://ann:sesame@tmp/s", "three slashes"},
      {"unix://ann:sesame@", "three slashes"},
      {"unix:///s?ssl=true", "TLS is not supported"},
      {"unix:///s?x=1", "parameter 1 of the query is not supported"},
      {"unix:///s?db=", "the database must be"},
      {"unix:///s?db=1&db=2", "two different databases"},
      {"unix:///s%00t", "a zero byte"},
      {"unix:///" + std::string(107, 's'), "longer than the system allows"},
      {"unix://ann:sesame%@/s", "two hexadecimal digits"},
  };
  for (const Row& row : rows) {
    CAPTURE(row.url);
    const std::string text = parse_error(row.url);
    CHECK_MESSAGE(contains(text, row.fault), text);
    const bool of_unix = row.url.starts_with("unix");
    const char* const example = of_unix                    ? "unix:///run/"
                                : contains(row.url, "://") ? "redis://user:PASSWORD@host:6379/0"
                                                           : "redis://localhost:6379";
    CHECK(contains(text, example));
    CHECK(!contains(text, "sesame"));
    CHECK(!contains(text, "ann"));
  }
}

std::string shown(const std::vector<Endpoint>& endpoints) {
  std::string all;
  for (const Endpoint& one : endpoints) all += (all.empty() ? "" : " ") + one.display();
  return all;
}

TEST_CASE("only the rediss schemes enable TLS") {
  CHECK(good("rediss://:pw@h:6380/2").tls);
  CHECK(good("rediss://:pw@h:6380/2").endpoints[0].port == 6380);
  CHECK(good("rediss+sentinel://h/m").tls);
  CHECK(good("rediss+cluster://h").tls);
  for (const char* plain :
       {"redis://h", "unix:///s", "redis+sentinel://h/m", "redis+cluster://h"}) {
    CHECK(!good(plain).tls);
  }
}

TEST_CASE("the schemes and query parameters of other clients are equivalent to a plain URL") {
  const std::pair<std::string, std::string> rows[] = {
      {"valkey://u:p@h/1", "redis://u:p@h/1"},
      {"VALKEYS://h", "rediss://h"},
      {"valkey+sentinel://a,b/m?db=2", "redis+sentinel://a,b/m/2"},
      {"valkeys+sentinel://a/m", "rediss+sentinel://a/m"},
      {"valkey+cluster://a,b", "redis+cluster://a,b"},
      {"valkeys+cluster://a,b", "rediss+cluster://a,b"},
      {"redis+socket:///s?virtual_host=3", "unix:///s?db=3"},
      {"redis+unix:///s?db=1&password=p", "unix://:p@/s?db=1"},
      {"redis://h/?database=2&username=u&Password=p%26", "redis://u:p&@h/2"},
      {"redis://:@h?password=&user=", "redis://h"},
      {"redis://h?ssl=True", "rediss://h"},
      {"redis://h/2?tls=false&db=2&", "redis://h/2"},
      {"rediss://h/0?ssl_cert_reqs=CERT_REQUIRED&ssl_check_hostname=true", "rediss://h"},
      {"redis://h?socket_timeout=5&protocol=3&clientName=app&family=0", "redis://h"},
  };
  for (const auto& row : rows) {
    CAPTURE(row.first);
    const Url url = good(row.first);
    const Url plain = good(row.second);
    CHECK(url.display() == plain.display());
    CHECK(url.tls == plain.tls);
    CHECK(url.db == plain.db);
    CHECK(url.user == plain.user);
    CHECK(url.password == plain.password);
  }
}

TEST_CASE("Sentinels: several hosts, the master's name, a database") {
  const Url url = good("redis+sentinel://ann:p%2Cw@s1,[::1]:5000,s3:26380/my%20master/4");
  CHECK(url.kind == Url::Kind::sentinel);
  CHECK(shown(url.endpoints) == "s1:26379 [::1]:5000 s3:26380");
  CHECK(url.master == "my master");
  CHECK(url.user == "ann");
  CHECK(url.password == "p,w");
  CHECK(url.db == 4);
  CHECK(good("redis+sentinel://s1/m/").db == 0);
  CHECK(good("redis+sentinel://:x@s1,s2/m").display() == "master m of Sentinel s1:26379");
}

TEST_CASE("a cluster: several seeds and an optional database") {
  const Url url = good("REDIS+CLUSTER://:pw@n1,n2:7001");
  CHECK(url.kind == Url::Kind::cluster);
  CHECK(shown(url.endpoints) == "n1:6379 n2:7001");
  CHECK(url.password == "pw");
  CHECK(good("redis+cluster://n1/0").db == 0);
  CHECK(good("redis+cluster://n1,n2/3").db == 3);
  CHECK(url.display() == "cluster of n1:6379");
}

TEST_CASE("errors for Sentinel and cluster URLs contain an example and no password") {
  struct Row {
    std::string url;
    std::string fault;
  };
  const std::vector<Row> rows = {
      {"redis+sentinel://:sesame@s1", "the name of the master is missing"},
      {"redis+sentinel://:sesame@s1/", "the name of the master is missing"},
      {"redis+sentinel://:sesame@s1//0", "the name of the master is missing"},
      {"redis+sentinel://:sesame@/m", "the host is missing"},
      {"redis+sentinel://:sesame@s1,/m", "the host is missing"},
      {"redis+sentinel://:sesame@,s1/m", "the host is missing"},
      {"redis+sentinel://:sesame@s1,s2:x/m", "the port must be"},
      {"redis+sentinel://:sesame@s1/m/x", "the database must be"},
      {"redis+sentinel://:sesame@s1/m/1?db=2", "two different databases"},
      {"redis+sentinel://:sesame@s1/m%0a", "control character"},
      {"redis+cluster://:sesame@n1/x", "must be a number"},
      {"redis+cluster://:sesame@n1,,n2", "the host is missing"},
      {"redis+cluster://:sesame@", "the host is missing"},
      {"redis://:sesame@n1,n2", "repeat -r for each server"},
  };
  for (const Row& row : rows) {
    CAPTURE(row.url);
    const std::string text = parse_error(row.url);
    CHECK_MESSAGE(contains(text, row.fault), text);
    CHECK(contains(text, "example: " + row.url.substr(0, row.url.find(':'))));
    CHECK(!contains(text, "sesame"));
  }
}

TEST_CASE("duplicate servers are detected without resolving names") {
  const auto same = [](const std::string& a, const std::string& b) {
    return is_same_server(good(a), good(b));
  };
  CHECK(same("redis://LocalHost", "rediss://127.0.0.1:6379/3"));
  CHECK(same("redis+cluster://a,b", "redis+cluster://b,c"));
  CHECK(same("redis+sentinel://a,b/m", "redis+sentinel://b/m"));
  CHECK(!same("redis+sentinel://a,b/m", "redis+sentinel://a,b/n"));
  CHECK(!same("redis+cluster://a", "redis+cluster://b"));
  CHECK(!same("redis://a", "redis://a:6380"));
}

TEST_CASE("the address of a URL has no credentials, database or query, and sorted endpoints") {
  const auto address = [](const char* text) { return parse_url(text).value().address(); };
  CHECK(address("valkeys://u:secret@a/1") == "rediss://a:6379");
  CHECK(address("redis+sentinel://:secret@b,a:1/main/2") == "redis+sentinel://a:1,b:26379/main");
  CHECK(address("redis+cluster://b,[::1]:7") == "redis+cluster://[::1]:7,b:6379");
  CHECK(address("unix:///run/s?password=secret") == "unix:///run/s");
}

TEST_CASE("the advice for another client's password parameter leads to a file") {
  const std::string message = parse_error("redis://host?auth=secret");
  CHECK(contains(message, "--password-file FILE"));
  CHECK(!contains(message, "REDLOCK_RUN_PASSWORD"));
}

TEST_CASE("advice to use another scheme names its TLS form") {
  CHECK(contains(parse_error("rediss://h?master_name=locks"), "rediss+sentinel"));
  CHECK(contains(parse_error("rediss://h?addr=h2:6379"), "rediss+cluster"));
  CHECK(contains(parse_error("rediss://h1,h2"), "rediss+sentinel or rediss+cluster"));
  CHECK(good("rediss+sentinel://h1,h2/locks").tls);
  CHECK(good("rediss+cluster://h1,h2").tls);
}

}  // namespace
}  // namespace redlock::redis
