// Reads the URLs that name one Redis deployment. Refuses what it does not fully understand, with an
// error that shows a correct example and nothing that could be a password.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "redis/endpoint.h"

namespace redlock::redis {

/// How to find one deployment, and how to log in to it.
struct Url {
  enum class Kind {
    server,    ///< at a fixed address
    sentinel,  ///< wherever its Sentinels say that the master is
    cluster,   ///< the node that has the key's slot
  };

  Kind kind = Kind::server;
  bool tls = false;
  /// The server; or the Sentinels; or some nodes of the cluster.
  std::vector<Endpoint> endpoints = {};
  /// sentinel: the name under which the Sentinels know the master.
  std::string master = {};
  /// Empty: the server's default user.
  std::string user = {};
  std::optional<std::string> password = {};
  /// Lookups::fetch_password() is asked for every connection but the first, and for that one as
  /// well if `password` is not set.
  bool password_changes = false;
  std::uint32_t db = 0;

  /// Whether a password is given or can be fetched.
  bool has_password() const { return password || password_changes; }

  /// How messages name it; carries no credentials.
  std::string display() const;
};

/// Whether both lead to the same server, as far as the text alone tells; the database does not
/// matter.
bool certainly_same(const Url& a, const Url& b);

/// Whether `text` begins like the URL of a server, be it right or not.
bool is_url(std::string_view text);

/// The forms are
///   redis://[user[:password]@]host[:port][/db]
///   redis+sentinel://[user[:password]@]host[:port][,host[:port]...]/master[/db]
///   redis+cluster://[user[:password]@]host[:port][,host[:port]...][/db]
///   unix://[user[:password]@]/path[?db=N]
/// and the first three with `rediss` for TLS. %XX is decoded everywhere, '+' is itself. The error
/// is a usage error and names no part of the URL but its scheme.
Result<Url> parse_url(std::string_view text);

}  // namespace redlock::redis
