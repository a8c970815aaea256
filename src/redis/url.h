// Parses the URL of a server strictly. Errors include a valid example and nothing that
// could be a password.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "redis/endpoint.h"

namespace redlock::redis {

struct Url {
  enum class Kind {
    server,    ///< at a fixed address
    sentinel,  ///< the master that the Sentinels report
    cluster,   ///< the owner of the key's hash slot
  };

  Kind kind = Kind::server;
  bool tls = false;
  /// Whether a query parameter enables or disables certificate verification. Connections ignore it;
  /// the caller must check that it agrees with TlsOptions::insecure.
  std::optional<bool> verify = {};
  /// The server, the Sentinels or the cluster's seed nodes.
  std::vector<Endpoint> endpoints = {};
  /// The master name in the Sentinel configuration.
  std::string master = {};
  /// Empty for the server's default user.
  std::string user = {};
  /// The password in the URL or from the options; never an empty string.
  std::optional<std::string> password = {};
  /// The password is fetched for every reconnection, and initially if `password` is not set.
  bool password_changes = false;
  /// A parent process may have removed the password from our environment. Affects only the advice
  /// in error messages. Not set by parse_url().
  bool password_withheld = false;
  std::uint32_t db = 0;

  /// Whether a password is given or can be fetched.
  bool has_password() const { return password || password_changes; }

  /// The name for messages; contains no credentials.
  std::string display() const;
  /// The URL without credentials, database and query, and with its endpoints sorted.
  std::string address() const;
};

/// Appends the database to the name of a server or node, unless it is 0.
std::string with_database(const std::string& name, std::uint32_t db);

/// Whether `a` and `b` refer to the same server, without using DNS and ignoring the database.
bool is_same_server(const Url& a, const Url& b);

/// Whether `text` starts with a supported scheme; the rest may be invalid.
bool is_url(std::string_view text);

/// Parses the URL of a server, which has one of the forms
///   redis://[user[:password]@]host[:port][/db]
///   redis+sentinel://[user[:password]@]host[:port][,host[:port]...]/master[/db]
///   redis+cluster://[user[:password]@]host[:port][,host[:port]...][/db]
///   unix://[user[:password]@]/path
/// and the first three with `rediss` for TLS. `valkey` is an alias of `redis`. A query may follow;
/// see apply_query_parameter(). %XX is decoded everywhere; '+' is literal. The error is a usage
/// error and quotes no part of the URL.
Result<Url> parse_url(std::string_view text);

}  // namespace redlock::redis
