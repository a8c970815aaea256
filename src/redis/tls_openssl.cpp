// Implements redis/tls.h with OpenSSL.
#include <fmt/format.h>
#include <hiredis/hiredis.h>
#include <hiredis/hiredis_ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <ctime>
#include <new>
#include <utility>
#include <vector>

#include "base/linkage.h"
#include "base/path.h"
#include "os/file_stamp.h"
#include "redis/endpoint.h"
#include "redis/openssl_util.h"
#include "redis/tls.h"
#include "redis/trust_store.h"

namespace redlock::redis {
namespace {

bool matches_name(X509* certificate, const std::string& name) {
  if (is_numeric(name)) return ::X509_check_ip_asc(certificate, name.c_str(), 0) == 1;
  return ::X509_check_host(certificate, name.data(), name.size(), 0, nullptr) == 1;
}

/// Whether the server's alert is about the client certificate (RFC 8446, section 6.2).
bool is_certificate_alert(int reason) {
  const int alert = reason - SSL_AD_REASON_OFFSET;
  return (alert >= SSL_AD_BAD_CERTIFICATE && alert <= SSL_AD_CERTIFICATE_UNKNOWN) ||
         alert == SSL_AD_UNKNOWN_CA || alert == SSL_AD_ACCESS_DENIED ||
         alert == SSL_AD_CERTIFICATE_REQUIRED;
}

class OpenSslSession final : public TlsSession {
 public:
  /// The server's certificate must match one of `names`. An empty list disables verification.
  OpenSslSession(OpenSslPtr<SSL> ssl, TrustStore& trust, std::vector<std::string> names)
      : ssl_(std::move(ssl)), trust_(trust), names_(std::move(names)) {
    ::SSL_set_ex_data(ssl_.get(), 0, this);
    ::SSL_set_verify(ssl_.get(), names_.empty() ? SSL_VERIFY_NONE : SSL_VERIFY_PEER, nullptr);
  }

  bool begin(redisContext& context) override;
  Step handshake() override;
  std::optional<std::int64_t> certificate_expiry() const override;
  bool has_pending_data() const override { return ::SSL_pending(ssl_.get()) > 0; }
  void clear_errors() override { ::ERR_clear_error(); }
  Failure failure(bool has_replied) const override;

  // OpenSSL callbacks.
  static int on_server_certificate(X509_STORE_CTX* chain, void*);
  static int on_missing_client_certificate(SSL* ssl, X509**, EVP_PKEY**) {
    from(ssl).lacks_certificate_ = true;
    return 0;
  }

 private:
  static OpenSslSession& from(const SSL* ssl) {
    return *static_cast<OpenSslSession*>(::SSL_get_ex_data(ssl, 0));
  }

  const OpenSslPtr<SSL> ssl_;
  TrustStore& trust_;
  const std::vector<std::string> names_;
  /// The server requested a client certificate, and none is configured.
  bool lacks_certificate_ = false;
};

int OpenSslSession::on_server_certificate(X509_STORE_CTX* chain, void*) {
  auto* const ssl = static_cast<SSL*>(
      ::X509_STORE_CTX_get_ex_data(chain, ::SSL_get_ex_data_X509_STORE_CTX_idx()));
  OpenSslSession& session = from(ssl);
  int result = session.trust_.verify(chain);
  // One match is enough. OpenSSL's own check would require both a host name and an address.
  const auto matches = [chain](const std::string& name) {
    return matches_name(::X509_STORE_CTX_get0_cert(chain), name);
  };
  if (result == X509_V_OK && std::ranges::none_of(session.names_, matches)) {
    result = X509_V_ERR_HOSTNAME_MISMATCH;
  }
  // If --cert has no intermediate certificates, OpenSSL takes them from this store.
  ::SSL_ctrl(ssl, SSL_CTRL_SET_CHAIN_CERT_STORE, 1, session.trust_.certificates());
  ::ERR_clear_error();
  ::X509_STORE_CTX_set_error(chain, result);
  return result == X509_V_OK ? 1 : 0;
}

bool OpenSslSession::begin(redisContext& context) {
  if (::redisInitiateSSL(&context, ssl_.get()) != REDIS_OK) return false;
  ::SSL_up_ref(ssl_.get());  // hiredis frees one reference
  return true;
}

TlsSession::Step OpenSslSession::handshake() {
  ::ERR_clear_error();
  const int result = ::SSL_do_handshake(ssl_.get());
  if (result == 1) return Step::done;
  switch (::SSL_get_error(ssl_.get(), result)) {
    case SSL_ERROR_WANT_READ:
      return Step::wants_read;
    case SSL_ERROR_WANT_WRITE:
      return Step::wants_write;
    default:
      return Step::failed;
  }
}

std::optional<std::int64_t> OpenSslSession::certificate_expiry() const {
  const X509* const certificate = ::SSL_get0_peer_certificate(ssl_.get());
  std::tm expiry{};
  if (certificate == nullptr ||
      ::ASN1_TIME_to_tm(::X509_get0_notAfter(certificate), &expiry) != 1) {
    return std::nullopt;
  }
  return ::timegm(&expiry);
}

TlsSession::Failure OpenSslSession::failure(bool has_replied) const {
  const long result = names_.empty() ? X509_V_OK : ::SSL_get_verify_result(ssl_.get());
  if (result == X509_V_ERR_HOSTNAME_MISMATCH) {
    return {true,
            fmt::format(
                "the server certificate is not valid for {}; use --sni to verify a different name",
                printable(names_.front(), 255))};
  }
  if (result != X509_V_OK) {
    const bool is_date_error =
        result == X509_V_ERR_CERT_HAS_EXPIRED || result == X509_V_ERR_CERT_NOT_YET_VALID;
    return {true, fmt::format("the server certificate is not trusted: {}; {}",
                              ::X509_verify_cert_error_string(result),
                              is_date_error ? "renew it or correct the clock"
                                            : "specify its CA with --cacert")};
  }
  // The server's alert may have been lost when the connection was reset.
  if (lacks_certificate_ && !has_replied) {
    return {true, "the server requires a client certificate; see --cert"};
  }
  const unsigned long error = ::ERR_peek_last_error();
  const int reason = error == 0 || ERR_SYSTEM_ERROR(error) ? 0 : ERR_GET_REASON(error);
  if (is_certificate_alert(reason)) {
    return {true, fmt::format("the server rejected the client certificate ({}); see --cert",
                              openssl_error_text(error))};
  }
  if (reason == SSL_R_WRONG_VERSION_NUMBER || reason == SSL_R_PACKET_LENGTH_TOO_LONG) {
    return {false, "the server does not use TLS on this port; try redis:// instead of rediss://"};
  }
  return {false, reason == 0 ? "" : "TLS failed: " + openssl_error_text(error)};
}

class OpenSsl final : public Tls {
 public:
  OpenSsl(TlsOptions options, TrustStore trust)
      : options_(std::move(options)), trust_(std::move(trust)) {}

  /// Creates the context unless it has the current client certificate and key. A failure, as while
  /// the files are being replaced, keeps the previous context.
  std::optional<Error> update_context();
  std::unique_ptr<TlsSession> session(std::vector<std::string> names, bool sentinel) override;

 private:
  const TlsOptions options_;
  TrustStore trust_;
  OpenSslPtr<SSL_CTX> context_;
  os::FileStamp stamp_;
};

std::optional<Error> OpenSsl::update_context() {
  os::FileStamp stamp = os::stamp_files({options_.certificate, options_.key});
  if (stamp == stamp_) return std::nullopt;
  OpenSslPtr<SSL_CTX> created(::SSL_CTX_new(::TLS_client_method()));
  SSL_CTX* const context = created.get();
  if (context == nullptr) {
    return Error{"cannot initialize OpenSSL: " + openssl_error_text(::ERR_peek_last_error())};
  }
  // The system configuration may require a newer version.
  if (::SSL_CTX_get_min_proto_version(context) < TLS1_2_VERSION) {
    ::SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
  }
  ::SSL_CTX_set_cert_verify_callback(context, OpenSslSession::on_server_certificate, nullptr);
  ::SSL_CTX_set_client_cert_cb(context, OpenSslSession::on_missing_client_certificate);
  // A killed server sends no close_notify; report that as a closed connection, not a TLS error.
  ::SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_IGNORE_UNEXPECTED_EOF);
  // Never prompt for a passphrase: most runs are unattended.
  ::SSL_CTX_set_default_passwd_cb(context, [](char*, int, int, void*) { return -1; });
  if (!options_.certificate.empty()) {
    auto error = load_pem("--cert:", options_.certificate, [context](const char* name) {
      return ::SSL_CTX_use_certificate_chain_file(context, name);
    });
    if (error) return error;
    error = load_pem("--key:", options_.key, [context](const char* name) {
      return ::SSL_CTX_use_PrivateKey_file(context, name, SSL_FILETYPE_PEM);
    });
    if (error) return Error{error->message + "; the key must match --cert and have no passphrase"};
  }
  context_ = std::move(created);
  stamp_ = std::move(stamp);
  return std::nullopt;
}

std::unique_ptr<TlsSession> OpenSsl::session(std::vector<std::string> names, bool sentinel) {
  // A pipe can be read only once.
  if (is_regular_file(options_.certificate) && is_regular_file(options_.key)) update_context();
  ::ERR_clear_error();
  // The trailing dot of a fully qualified name is not part of the name in a certificate.
  for (std::string& name : names) {
    if (name.size() > 1 && name.ends_with('.')) name.pop_back();
  }
  // Sentinels report the master by address, but their own names are in the URL.
  if (!options_.server_name.empty() && !sentinel) names.clear();
  if (!options_.server_name.empty()) names.push_back(options_.server_name);
  OpenSslPtr<SSL> ssl(::SSL_new(context_.get()));
  if (!ssl) throw std::bad_alloc();
  // RFC 6066 does not allow an IP address in SNI.
  const auto name = std::find_if_not(names.begin(), names.end(), is_numeric);
  if (name != names.end()) {
    ::SSL_ctrl(ssl.get(), SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name, name->data());
  }
  if (options_.insecure) names.clear();
  return std::make_unique<OpenSslSession>(std::move(ssl), trust_, std::move(names));
}

}  // namespace

Result<std::unique_ptr<Tls>> make_tls(TlsOptions options) {
  // The configuration file can load providers, which a static build cannot use.
  ::OPENSSL_init_ssl(is_static_build() ? OPENSSL_INIT_NO_LOAD_CONFIG : OPENSSL_INIT_LOAD_CONFIG,
                     nullptr);
  Result<TrustStore> trust = TrustStore::open(options);
  if (!trust.ok()) return trust.error();
  // The files may be reloaded after the working directory has changed.
  for (std::string* path : {&options.certificate, &options.key}) {
    if (!path->empty()) *path = absolute_path(*path);
  }
  auto tls = std::make_unique<OpenSsl>(std::move(options), std::move(trust).value());
  if (const auto error = tls->update_context()) return *error;
  return std::unique_ptr<Tls>(std::move(tls));
}

}  // namespace redlock::redis
