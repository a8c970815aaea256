// TLS as connections use it. heavy/openssl.cpp implements it; a program without that speaks plain
// text only.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

struct redisContext;

namespace redlock::redis {

/// As given by the user; empty: not given.
struct TlsOptions {
  std::string ca_file;
  std::string ca_directory;  ///< hashed, as by `openssl rehash`
  std::string certificate;   ///< ours, with its chain
  std::string key;
  std::string server_name;  ///< sent and verified instead of the host's name
  bool insecure = false;    ///< encrypts, but trusts any server
};

/// One connection's TLS. Drives the handshake; after that hiredis reads and writes.
class TlsSession {
 public:
  enum class Step { done, wants_read, wants_write, failed };
  struct Failure {
    /// One side does not trust the other's certificate: another try gives the same.
    bool distrust = false;
    std::string reason;  ///< for the middle of a line; empty when the library has no words for it
  };

  TlsSession() = default;
  TlsSession(const TlsSession&) = delete;
  TlsSession& operator=(const TlsSession&) = delete;
  virtual ~TlsSession() = default;

  /// Makes hiredis read and write through it; false when the handshake fails at once.
  virtual bool begin(redisContext& context) = 0;
  /// Continues the handshake.
  virtual Step shake_hands() = 0;
  /// When the server's certificate expires, in seconds since the epoch; nullopt if it has none.
  virtual std::optional<std::int64_t> certificate_ends() const = 0;
  /// Whether bytes have arrived that poll(2) no longer reports.
  virtual bool has_more() const = 0;
  /// To be called before each read and write: errors that earlier calls have left behind, even for
  /// other connections, would be taken for a failure of this one.
  virtual void forget_errors() = 0;
  /// Why the last step, read or write failed. `heard`: whether the server has ever answered.
  virtual Failure failure(bool heard) const = 0;
};

/// What all connections share.
class Tls {
 public:
  Tls() = default;
  Tls(const Tls&) = delete;
  Tls& operator=(const Tls&) = delete;
  virtual ~Tls() = default;

  /// For a server that is known by `names`, host names or numeric addresses. `sentinel`: --sni adds
  /// to its names instead of replacing them. Uses certificates that were renewed on disk since the
  /// last call.
  virtual std::unique_ptr<TlsSession> session(std::vector<std::string> names, bool sentinel) = 0;
};

/// Loads the files; the error names the one that is invalid.
Result<std::unique_ptr<Tls>> make_tls(TlsOptions options);

}  // namespace redlock::redis
