// TLS with OpenSSL: the trusted CAs, the client certificate, and the handshake of a connection.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/files.h"
#include "base/result.h"
#include "base/wall_time.h"
#include "redis/errors.h"

// Declared by hiredis and OpenSSL.
struct redisContext;
struct ssl_ctx_st;
struct ssl_st;
struct x509_store_ctx_st;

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

/// A certificate whose expiry would make new connections fail.
struct Certificate {
  /// Which one it is, as in "the client certificate"; printable.
  std::string description;
  WallTime expiry;
};
using Certificates = std::vector<Certificate>;

class TrustStore;

/// The TLS state of one connection. It performs the handshake; hiredis does the I/O afterwards.
class TlsSession {
 public:
  enum class Step { done, wants_read, wants_write, failed };

  /// Takes ownership of `ssl`. The server's certificate must match one of `names`; an empty list
  /// disables verification.
  TlsSession(ssl_st* ssl, TrustStore& trust, std::vector<std::string> names);
  TlsSession(const TlsSession&) = delete;
  TlsSession& operator=(const TlsSession&) = delete;
  ~TlsSession();

  /// Attaches the session to `context`. Returns false if the handshake fails immediately.
  bool begin(redisContext& context);
  Step handshake();
  /// After the handshake: the server's certificate, the CAs that have verified it and, if the
  /// server has requested them, the certificates in --cert.
  Certificates certificates() const;
  /// Whether decrypted data is buffered, which poll(2) does not report.
  bool has_pending_data() const;
  /// Call before each read and write, because all connections share OpenSSL's error queue.
  static void clear_errors();
  /// Why the last handshake step, read or write failed; nullopt if not for a TLS error. A rejected
  /// certificate, on either side, is `refused`; that is unproven if the server has only requested
  /// one and then closed the connection. `has_replied` is true if the server ever replied.
  std::optional<Failure> failure(bool has_replied) const;

 private:
  /// Tls passes the private on_server_certificate() to OpenSSL.
  friend class Tls;
  static TlsSession& from(const ssl_st* ssl);
  static int on_server_certificate(x509_store_ctx_st* chain, void*);

  ssl_st* const ssl_;
  TrustStore& trust_;
  const std::vector<std::string> names_;
  /// The server has requested a client certificate.
  bool is_certificate_requested_ = false;
  /// Verification has failed at the certificate of a CA, not at the server's own.
  bool is_ca_rejected_ = false;
};

/// The configuration shared by all connections. Must outlive its sessions.
class Tls {
 public:
  /// Loads the certificates and the key in `options`. The error names the file that is invalid.
  static Result<std::unique_ptr<Tls>> open(TlsOptions options);
  ~Tls();

  /// Creates a session for a server with the given host names or IP addresses. --sni replaces
  /// `names`, or extends them for a `sentinel`. Certificates that changed on disk are reloaded.
  std::unique_ptr<TlsSession> session(std::vector<std::string> names, bool sentinel);

 private:
  Tls(TlsOptions options, TrustStore trust);
  std::optional<Error> update_context();

  const TlsOptions options_;
  const std::unique_ptr<TrustStore> trust_;
  std::shared_ptr<ssl_ctx_st> context_;
  /// Detects a change to the files of the client certificate and key in `context_`.
  FileStamp stamp_;
};

}  // namespace redlock::redis
