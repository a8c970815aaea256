// The interface between connections and the TLS library.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"

struct redisContext;

namespace redlock::redis {

/// An empty string means that the option is not set.
struct TlsOptions {
  std::string ca_file;
  std::string ca_directory;  ///< hashed, as by `openssl rehash`
  std::string certificate;   ///< the client certificate and its chain
  std::string key;
  std::string server_name;  ///< sent and verified instead of the host name
  bool insecure = false;    ///< do not verify the server certificate
};

/// The TLS state of one connection. It performs the handshake; hiredis does the I/O afterwards.
class TlsSession {
 public:
  enum class Step { done, wants_read, wants_write, failed };
  struct Failure {
    /// Either side rejected a certificate, so a retry would fail too.
    bool certificate_rejected = false;
    std::string reason;  ///< empty if the failure is not a TLS error
  };

  TlsSession() = default;
  TlsSession(const TlsSession&) = delete;
  TlsSession& operator=(const TlsSession&) = delete;
  virtual ~TlsSession() = default;

  /// Attaches the session to `context`. Returns false if the handshake fails immediately.
  virtual bool begin(redisContext& context) = 0;
  /// Continues the handshake.
  virtual Step handshake() = 0;
  /// When the server's certificate expires, in seconds since the epoch; nullopt if it has none.
  virtual std::optional<std::int64_t> certificate_expiry() const = 0;
  /// Whether decrypted data is buffered, which poll(2) does not report.
  virtual bool has_pending_data() const = 0;
  /// Call before each read and write, because all connections share OpenSSL's error queue.
  virtual void clear_errors() = 0;
  /// Why the last step, read or write failed. `has_replied`: a reply was received earlier.
  virtual Failure failure(bool has_replied) const = 0;
};

/// The configuration shared by all connections. Must outlive its sessions.
class Tls {
 public:
  Tls() = default;
  Tls(const Tls&) = delete;
  Tls& operator=(const Tls&) = delete;
  virtual ~Tls() = default;

  /// Creates a session for a server with the given host names or IP addresses. --sni replaces
  /// `names`, or extends them for a `sentinel`. Certificates that changed on disk are reloaded.
  virtual std::unique_ptr<TlsSession> session(std::vector<std::string> names, bool sentinel) = 0;
};

/// Loads the files; the error names the one that is invalid.
Result<std::unique_ptr<Tls>> make_tls(TlsOptions options);

}  // namespace redlock::redis
