#include "redis/url.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <sys/un.h>

#include <algorithm>
#include <limits>
#include <optional>
#include <utility>

#include "base/percent_encoding.h"
#include "base/printable.h"
#include "base/text.h"
#include "base/unicode.h"

namespace redlock::redis {
namespace {

constexpr std::uint16_t kRedisPort = 6379;
constexpr std::uint16_t kSentinelPort = 26379;

struct Scheme {
  WordList names;
  Url::Kind kind;
  bool tls;
  bool socket;
  std::string_view example;
};

// If you add a scheme that takes a host, add it to ends_with_host_scheme() in base/secrets.cpp.
constexpr Scheme kSchemes[] = {
    {{"redis", "valkey"}, Url::Kind::server, false, false, "redis://user:PASSWORD@host:6379/0"},
    {{"rediss", "valkeys"}, Url::Kind::server, true, false, "rediss://user:PASSWORD@host:6379/0"},
    {{"unix", "redis+unix", "valkey+unix", "redis+socket", "redis-socket"},
     Url::Kind::server,
     false,
     true,
     "unix:///run/redis/redis.sock?db=0"},
    {{"redis+sentinel", "valkey+sentinel"},
     Url::Kind::sentinel,
     false,
     false,
     "redis+sentinel://host1:26379,host2:26379,host3:26379/mymaster"},
    {{"rediss+sentinel", "valkeys+sentinel"},
     Url::Kind::sentinel,
     true,
     false,
     "rediss+sentinel://host1:26379,host2:26379,host3:26379/mymaster"},
    {{"redis+cluster", "valkey+cluster"},
     Url::Kind::cluster,
     false,
     false,
     "redis+cluster://user:PASSWORD@host1:6379,host2:6379"},
    {{"rediss+cluster", "valkeys+cluster"},
     Url::Kind::cluster,
     true,
     false,
     "rediss+cluster://user:PASSWORD@host1:6379,host2:6379"},
};

Error bad_url(std::string_view what, std::string_view example) {
  return Error{fmt::format("invalid Redis URL: {}; example: {}", what, example)};
}

const Scheme* find_scheme(std::string_view text) {
  const std::size_t end = text.find("://");
  if (end == std::string_view::npos) return nullptr;
  const std::string name = ascii_lower(text.substr(0, end));
  for (const Scheme& scheme : kSchemes) {
    if (is_one_of(name, scheme.names)) return &scheme;
  }
  return nullptr;
}

/// The message for an invalid part of a URL; nullopt on success.
using ParseError = std::optional<std::string>;

constexpr const char* kBadPercent =
    "a '%' must be followed by two hexadecimal digits (encode a literal '%' as %25)";

ParseError parse_credentials(std::string_view text, Url& url) {
  const auto user = percent_decode(take_field(text, ":"));
  if (!user) return kBadPercent;
  url.user = *user;

  // Treat an empty password as none: it usually is an unset variable, as in redis://:$PASS@host.
  if (text.empty()) return std::nullopt;
  url.password = percent_decode(text);
  if (!url.password) return kBadPercent;
  return std::nullopt;
}

ParseError parse_url_port(std::string_view text, Endpoint& endpoint) {
  const auto port = parse_port(text);
  if (!port) return "the port must be a number from 1 to 65535";
  endpoint.port = *port;
  return std::nullopt;
}

ParseError parse_db(std::string_view text, Url& url) {
  const auto db = parse_integer<std::uint32_t>(text);
  if (!db || *db > static_cast<std::uint32_t>(std::numeric_limits<std::int32_t>::max())) {
    return "the database must be a number such as 0";
  }
  url.db = *db;
  return std::nullopt;
}

ParseError parse_bracketed_host(std::string_view text, Endpoint& endpoint) {
  const std::size_t end = text.find(']');
  if (end == std::string_view::npos) return "the '[' of an IPv6 address has no ']'";

  // A link-local address is followed by its zone, as in [fe80::1%25eth0] (RFC 6874).
  const std::string_view literal = text.substr(1, end - 1);
  const std::string address(literal.substr(0, literal.find("%25")));
  endpoint.host = percent_decode(literal).value_or("");
  in6_addr ignored{};
  if (::inet_pton(AF_INET6, address.c_str(), &ignored) != 1 || endpoint.host.empty() ||
      endpoint.host.ends_with('%') || printable(endpoint.host) != endpoint.host) {
    return "expected an IPv6 address between '[' and ']', as in [::1] or [fe80::1%25eth0]";
  }

  const std::string_view rest = text.substr(end + 1);
  if (rest.empty()) return std::nullopt;
  if (rest.front() != ':') return "only a port may follow the ']'";
  return parse_url_port(rest.substr(1), endpoint);
}

ParseError parse_host(std::string_view text, Endpoint& endpoint) {
  if (!text.empty() && text.front() == '[') return parse_bracketed_host(text, endpoint);

  const std::size_t colon = text.find(':');
  if (colon != text.rfind(':')) return "an IPv6 address must be enclosed in brackets, as in [::1]";

  const auto host = percent_decode(text.substr(0, colon));
  if (!host) return kBadPercent;
  if (host->empty()) return "the host is missing";
  if (std::ranges::any_of(*host, is_ascii_control) ||
      host->find_first_of(" []/") != std::string::npos) {
    return "the host contains an invalid character";
  }
  endpoint.host = *host;

  if (colon == std::string_view::npos) return std::nullopt;
  return parse_url_port(text.substr(colon + 1), endpoint);
}

ParseError parse_hosts(std::string_view text, Url& url) {
  while (true) {
    const std::size_t comma = text.find(',');
    Endpoint endpoint{.port = url.kind == Url::Kind::sentinel ? kSentinelPort : kRedisPort};
    if (ParseError error = parse_host(text.substr(0, comma), endpoint)) return error;
    url.endpoints.push_back(std::move(endpoint));
    if (comma == std::string_view::npos) return std::nullopt;
    text.remove_prefix(comma + 1);
  }
}

ParseError parse_path(std::string_view path, Url& url) {
  if (!path.empty()) path.remove_prefix(1);
  switch (url.kind) {
    case Url::Kind::server:
    case Url::Kind::cluster:
      return path.empty() ? std::nullopt : parse_db(path, url);
    case Url::Kind::sentinel:
      break;
  }

  const auto master = percent_decode(take_field(path, "/"));
  if (!master) return kBadPercent;
  if (master->empty()) return "the name of the master is missing";
  if (std::ranges::any_of(*master, is_ascii_control))
    return "the name of the master has a control character";
  url.master = *master;
  return path.empty() ? std::nullopt : parse_db(path, url);
}

// Query parameters of other Redis clients are accepted, so that an application's URL works.

/// These parameters are ignored: they affect neither the location of the lock nor its security.
constexpr WordList kTuningParameters = {"client_name",
                                        "clientname",
                                        "connectionname",
                                        "protocol",
                                        "family",
                                        "encoding",
                                        "decode_responses",
                                        "persistent",
                                        "timeout",
                                        "socket_timeout",
                                        "socket_connect_timeout",
                                        "connect_timeout",
                                        "connecttimeout",
                                        "dial_timeout",
                                        "read_timeout",
                                        "write_timeout",
                                        "read_write_timeout",
                                        "socket_keepalive",
                                        "health_check_interval",
                                        "retry_on_timeout",
                                        "max_retries",
                                        "min_retry_backoff",
                                        "max_retry_backoff",
                                        "max_connections",
                                        "pool_size",
                                        "pool_timeout",
                                        "min_idle_conns",
                                        "max_idle_conns",
                                        "conn_max_idle_time",
                                        "conn_max_lifetime"};

struct ParameterReplacement {
  WordList names;
  std::string_view replacement;
};

constexpr ParameterReplacement kParameterReplacements[] = {
    {{"ssl_ca_certs", "ssl[cafile]"}, "--cacert FILE"},
    {{"ssl_ca_path", "ssl[capath]"}, "--cacertdir DIR"},
    {{"ssl_certfile", "ssl[local_cert]"}, "--cert FILE"},
    {{"ssl_keyfile", "ssl[local_pk]"}, "--key FILE"},
    {{"sni", "ssl[peer_name]"}, "--sni HOST"},
    {{"auth", "pass"}, "--password-file FILE"},
    {{"prefix", "keyprefix", "key_prefix", "namespace"}, "--prefix STR"},
    {{"master_name", "sentinelmasterid", "redis_sentinel"},
     "redis+sentinel://HOST:PORT/MASTER (rediss+sentinel with TLS)"},
    {{"addr", "redis_cluster"}, "redis+cluster://HOST:PORT,HOST:PORT (rediss+cluster with TLS)"},
};

constexpr WordList kTlsParameters = {
    "ssl",        "tls", "ssl_cert_reqs", "ssl_check_hostname", "verifypeer", "ssl[verify_peer]",
    "skip_verify"};

constexpr const char* kParameterConflict = "contradicts another part of the URL";

ParseError apply_tls_parameter(std::string_view name, std::string_view value, Url& url) {
  // Treat Python's CERT_OPTIONAL as true, because for a client it means the same as CERT_REQUIRED.
  const bool enabled = is_one_of(value, {"true", "1", "yes", "on", "full", "required",
                                         "cert_required", "optional", "cert_optional"});
  if (!enabled && !is_one_of(value, {"false", "0", "no", "off", "none", "cert_none"})) {
    return name == "ssl_cert_reqs" ? "must be required or none" : "must be true or false";
  }

  if (name == "ssl" || name == "tls") {
    if (url.tls && !enabled) return kParameterConflict;
    url.tls = enabled;
    return std::nullopt;
  }

  if (name == "ssl_check_hostname" && !enabled) {
    return "must not be false; remove it, and use --sni HOST if the certificate has another name";
  }
  const bool verify = name == "skip_verify" ? !enabled : enabled;
  if (url.verify && *url.verify != verify) return kParameterConflict;
  url.verify = verify;
  return std::nullopt;
}

/// Applies a credential or TLS parameter to `url`, and ignores one that only tunes a client
/// library. `name` is in lower case and `value` is decoded. On failure, returns the end of a
/// sentence about the parameter, which contains neither of them.
ParseError apply_query_parameter(std::string_view name, const std::string& value, Url& url) {
  if (is_one_of(name, kTuningParameters)) return std::nullopt;
  if (is_one_of(name, kTlsParameters)) return apply_tls_parameter(name, ascii_lower(value), url);

  // If you add an alias of `password` here, add it to find_url_passwords(), or it is not hidden.
  if (is_one_of(name, {"user", "username", "password"})) {
    if (value.empty()) return std::nullopt;
    if (name == "password" && !url.password) url.password.emplace();
    std::string& credential = name == "password" ? *url.password : url.user;
    if (!credential.empty() && credential != value) return kParameterConflict;
    credential = value;
    return std::nullopt;
  }

  for (const auto& [names, replacement] : kParameterReplacements) {
    if (is_one_of(name, names)) return std::string("is not supported; use ").append(replacement);
  }
  return "is not supported; remove it";
}

/// Applies the query of a URL to `url`. `has_db` is set if the path has specified a database.
ParseError parse_query(std::string_view query, bool has_db, Url& url) {
  if (std::ranges::any_of(query, is_ascii_control)) return "the query contains a control character";

  for (int position = 1; !query.empty(); ++position) {
    std::string_view field = take_field(query, "&");
    if (field.empty()) continue;
    if (!field.contains('=')) return "a query parameter must be NAME=VALUE";

    const std::string name = ascii_lower(take_field(field, "="));
    const auto value = percent_decode(field);
    if (!value) return kBadPercent;

    if (is_one_of(name, {"db", "database", "virtual_host"})) {
      const std::uint32_t previous = url.db;
      if (ParseError error = parse_db(*value, url)) return error;
      if (has_db && url.db != previous) return "it specifies two different databases";
      has_db = true;
    } else if (const ParseError error = apply_query_parameter(name, *value, url)) {
      // Show the parameter's position, not its name: after a typo, that could be a password.
      return fmt::format("parameter {} of the query {}", position, *error);
    }
  }

  if (url.verify && !url.tls) return "a TLS parameter requires rediss://";
  return std::nullopt;
}

ParseError parse_tcp(std::string_view rest, Url& url) {
  const std::size_t end = std::min(rest.find_first_of("/?#"), rest.size());
  const std::string_view authority = rest.substr(0, end);
  std::string_view tail = rest.substr(end);
  if (tail.contains('@')) {
    return "a '/', '?' or '#' in the user or password must be encoded as %2F, %3F or %23, and an "
           "'@' after the host as %40";
  }

  const std::size_t at = authority.rfind('@');
  if (at != std::string_view::npos) {
    if (ParseError error = parse_credentials(authority.substr(0, at), url)) return error;
  }

  const std::string_view hosts = authority.substr(at + 1);  // npos + 1 is 0
  if (url.kind == Url::Kind::server && hosts.contains(',')) {
    return "this scheme takes one host: repeat -r for each server, or use redis+sentinel:// or "
           "redis+cluster:// (rediss+sentinel or rediss+cluster with TLS) for the hosts of one "
           "deployment";
  }
  if (ParseError error = parse_hosts(hosts, url)) return error;

  if (tail.contains('#')) return "'#' is not allowed after the host";
  const std::string_view path = take_field(tail, "?");
  if (ParseError error = parse_path(path, url)) return error;
  const bool has_db = !path.empty() && !path.ends_with('/') &&
                      (url.kind != Url::Kind::sentinel || path.rfind('/') > 0);
  return parse_query(tail, has_db, url);
}

ParseError parse_unix(std::string_view rest, Url& url) {
  const std::size_t slash = rest.find('/');
  const std::string_view authority = rest.substr(0, slash);
  if (!authority.empty()) {
    if (authority.back() != '@' || slash == std::string_view::npos) {
      return "the socket must be an absolute path, after three slashes";
    }
    const std::string_view credentials = authority.substr(0, authority.size() - 1);
    if (ParseError error = parse_credentials(credentials, url)) return error;
  }

  std::string_view tail = rest.substr(authority.size());
  const auto path = percent_decode(take_field(tail, "?"));
  if (!path) return kBadPercent;
  if (path->size() <= 1) return "the path of the socket is missing";
  if (path->size() >= sizeof(sockaddr_un::sun_path)) {
    return "the path of the socket is longer than the system allows (107 bytes)";
  }
  if (path->contains('\0')) return "the path of the socket contains a zero byte";
  url.endpoints.push_back({.socket_path = *path});

  if (ParseError error = parse_query(tail, /*has_db=*/false, url)) return error;
  if (url.tls) return "TLS is not supported on a Unix socket";
  return std::nullopt;
}

/// Explains an invalid URL by a character that the user may not see; nullopt if it has none.
ParseError white_space_error(std::string_view text) {
  const std::size_t scheme_end = text.find("://");
  for (std::string_view rest = text; !rest.empty();) {
    const bool follows_scheme = scheme_end < text.size() - rest.size();
    const Character character = take_character(rest);
    if (character.is_invalid() || (!character.is_space() && !character.is_unprintable())) continue;

    if (follows_scheme && rest.contains("://"))
      return "more than one URL; repeat -r for each server";
    if (character.bytes == " ") return "it contains a space; remove it, or encode it as %20";
    // The others are valid in a password.
    if (!follows_scheme || !rest.contains('@'))
      return fmt::format("remove the invisible character U+{:04X}", character.code_point);
  }
  return std::nullopt;
}

}  // namespace

std::string Url::display() const {
  std::string first = endpoints.front().display();
  switch (kind) {
    case Kind::server:
      break;
    case Kind::sentinel:
      return fmt::format("master {} of Sentinel {}", printable(master, 255), first);
    case Kind::cluster:
      return "cluster of " + first;
  }
  return first;
}

std::string Url::address() const {
  if (!endpoints.front().socket_path.empty())
    return "unix://" + printable(endpoints.front().socket_path);

  std::vector<std::string> nodes;
  nodes.reserve(endpoints.size());
  for (const Endpoint& endpoint : endpoints)
    nodes.push_back(percent_encode(endpoint.display(), ""));
  std::ranges::sort(nodes);

  std::string text = tls ? "rediss" : "redis";
  if (kind == Kind::sentinel) text += "+sentinel";
  if (kind == Kind::cluster) text += "+cluster";
  for (std::size_t i = 0; i < nodes.size(); ++i) text += (i == 0 ? "://" : ",") + nodes[i];
  if (kind == Kind::sentinel) text += "/" + printable(master, 255);
  return text;
}

std::string with_database(const std::string& name, std::uint32_t db) {
  return db == 0 ? name : fmt::format("{} (database {})", name, db);
}

bool is_same_server(const Url& a, const Url& b) {
  // Two URLs are one server if kind and master name are equal, and they share an endpoint.
  if (a.kind != b.kind || a.master != b.master) return false;
  return std::any_of(a.endpoints.begin(), a.endpoints.end(), [&b](const Endpoint& one) {
    return std::any_of(b.endpoints.begin(), b.endpoints.end(),
                       [&one](const Endpoint& other) { return is_same_server(one, other); });
  });
}

bool is_url(std::string_view text) {
  return find_scheme(text) != nullptr;
}

Result<Url> parse_url(std::string_view text) {
  // Reject spaces, because they separate the URLs in a list, and password redaction relies on that.
  const Scheme* const scheme = find_scheme(text);
  const ParseError white_space = white_space_error(text);
  if (white_space && (scheme == nullptr || text.contains(' ')))
    return bad_url(*white_space, kSchemes[0].example);

  if (scheme != nullptr) {
    Url url{.kind = scheme->kind, .tls = scheme->tls};
    const std::string_view rest = text.substr(text.find("://") + 3);
    const ParseError error = scheme->socket ? parse_unix(rest, url) : parse_tcp(rest, url);
    if (error) return bad_url(white_space.value_or(*error), scheme->example);
    return url;
  }

  const bool has_scheme = text.contains("://");
  return bad_url(
      "it must begin with redis://, rediss:// (TLS), unix://, redis+sentinel:// or "
      "redis+cluster://",
      has_scheme ? kSchemes[0].example : "redis://localhost:6379");
}

}  // namespace redlock::redis
