// TLS for hiredis, by OpenSSL: which certificates we trust, which one we present, and why a
// handshake failed.

#include <hiredis/hiredis.h>
#include <hiredis/hiredis_ssl.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <filesystem>
#include <iterator>
#include <new>
#include <sstream>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "base/linkage.h"
#include "base/path.h"
#include "base/printable.h"
#include "base/small_file.h"
#include "redis/endpoint.h"
#include "redis/tls.h"

namespace redlock::redis {
namespace {

class Session final : public TlsSession {
 public:
  /// Takes over `ssl`. The certificate must be for one of `names`; if there are none, any will do.
  Session(SSL* ssl, std::vector<std::string> names);
  ~Session() override;

  bool begin(redisContext& context) override;
  Step shake_hands() override;
  std::optional<std::int64_t> certificate_ends() const override;
  bool has_more() const override;
  void forget_errors() override;
  Failure failure(bool heard) const override;

  // For OpenSSL's callbacks.
  bool is_right(X509* certificate) const;
  void note_wanted_certificate() { lacks_certificate_ = true; }

 private:
  SSL* const ssl_;
  const std::vector<std::string> names_;
  /// The server asked for a certificate that we do not have.
  bool lacks_certificate_ = false;
};

/// The locations of the system's CA certificates, as absolute paths: they are read again after the
/// working directory has changed.
struct SystemCas {
  std::string file;
  std::vector<std::string> directories = {};
  /// SSL_CERT_FILE or SSL_CERT_DIR is set.
  bool overridden = false;
  /// `file` has been loaded before, so a context without it is incomplete.
  bool file_loaded = false;
};

class OpenSsl final : public Tls {
 public:
  /// Takes over `context`.
  OpenSsl(TlsOptions options, SystemCas system, SSL_CTX* context);
  ~OpenSsl() override;

  std::unique_ptr<TlsSession> session(std::vector<std::string> names, bool sentinel) override;

 private:
  const TlsOptions options_;
  SystemCas system_;
  SSL_CTX* context_;
  bool used_ = false;
  /// None of the files is a pipe.
  bool can_read_again_;
};

std::string words_for(unsigned long error) {
  if (ERR_SYSTEM_ERROR(error)) return std::strerror(ERR_GET_REASON(error));
  const char* const words = ::ERR_reason_error_string(error);
  return words == nullptr ? "" : words;
}

Error bad_file(const std::string& what, const std::string& file) {
  const std::string why = words_for(::ERR_peek_error());
  return Error{what + " " + printable(file) + " cannot be used" + (why.empty() ? "" : ": " + why)};
}

/// Whether it has certificates under the names by which OpenSSL finds them one by one: 8 hex
/// digits, a dot and a number.
bool is_hashed(const std::string& directory) {
  std::error_code unreadable;
  for (const auto& entry : std::filesystem::directory_iterator(directory, unreadable)) {
    const std::string name = entry.path().filename().string();
    const auto is_hex = [](unsigned char c) { return std::isxdigit(c) != 0; };
    if (name.size() > 9 && name[8] == '.' && std::all_of(name.begin(), name.begin() + 8, is_hex)) {
      return true;
    }
  }
  return false;
}

std::string from_environment(const char* variable) {
  const char* const value = std::getenv(variable);
  return value != nullptr ? value : "";
}

/// Where other systems than the one that OpenSSL was built for keep their certificates.
constexpr const char* kHashedDirectory = "/etc/ssl/certs";
constexpr const char* kBundles[] = {"/etc/ssl/certs/ca-certificates.crt",
                                    "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem",
                                    "/etc/ssl/cert.pem"};

SystemCas find_system_cas() {
  const std::string file = from_environment(::X509_get_default_cert_file_env());
  std::string list = from_environment(::X509_get_default_cert_dir_env());
  SystemCas system{.file = file.empty() ? ::X509_get_default_cert_file() : absolute_path(file),
                   .overridden = !file.empty() || !list.empty()};
  if (list.empty()) list = std::string(::X509_get_default_cert_dir()) + ":" + kHashedDirectory;
  std::istringstream directories(list);
  for (std::string directory; std::getline(directories, directory, ':');) {
    if (!directory.empty()) system.directories.push_back(absolute_path(directory));
  }
  return system;
}

/// Loads OpenSSL's file and directories and, if the file is missing, the bundle of another
/// distribution. Returns false if the file was readable earlier and is not now.
bool load_system_cas(SSL_CTX* context, SystemCas& system) {
  const Result<LibraryFile> file = for_library(system.file);
  bool complete = file.ok() && ::SSL_CTX_load_verify_file(context, file.value().name.c_str()) == 1;
  if (system.file_loaded && !complete) return false;
  system.file_loaded = complete;
  for (const std::string& directory : system.directories) {
    if (!is_hashed(directory)) continue;
    ::SSL_CTX_load_verify_dir(context, directory.c_str());
    // A default directory may hold only a few local additions to the bundle.
    complete = complete || system.overridden;
  }
  for (const char* bundle : kBundles) {
    if (complete || ::access(bundle, R_OK) != 0) continue;
    complete = ::SSL_CTX_load_verify_file(context, bundle) == 1;
  }
  return true;
}

bool is_right_for(X509* certificate, const std::string& name) {
  if (is_numeric(name)) return ::X509_check_ip_asc(certificate, name.c_str(), 0) == 1;
  return ::X509_check_host(certificate, name.data(), name.size(), 0, nullptr) == 1;
}

Session* session_of(const SSL* ssl) {
  return static_cast<Session*>(::SSL_get_ex_data(ssl, 0));
}

/// One of the names is enough; OpenSSL's own check would want both a name and an address to fit.
int verify(int chain_is_good, X509_STORE_CTX* store) {
  if (chain_is_good != 1 || ::X509_STORE_CTX_get_error_depth(store) != 0) return chain_is_good;
  const auto* ssl = static_cast<const SSL*>(
      ::X509_STORE_CTX_get_ex_data(store, ::SSL_get_ex_data_X509_STORE_CTX_idx()));
  if (session_of(ssl)->is_right(::X509_STORE_CTX_get_current_cert(store))) return 1;
  ::X509_STORE_CTX_set_error(store, X509_V_ERR_HOSTNAME_MISMATCH);
  return 0;
}

/// Called when the server wants a certificate and there is none.
int note_wanted_certificate(SSL* ssl, X509**, EVP_PKEY**) {
  session_of(ssl)->note_wanted_certificate();
  return 0;
}

/// Whether the server said that our certificate, or the lack of one, is the reason (RFC 8446, 6.2).
bool is_about_certificate(int reason) {
  constexpr int kAlerts = 1000;
  const int alert = reason - kAlerts;
  return (alert >= 42 && alert <= 46) || alert == 48 || alert == 49 || alert == 116;
}

Result<SSL_CTX*> configure(SSL_CTX* context, const TlsOptions& options, SystemCas& system) {
  // The system may demand a newer version.
  if (::SSL_CTX_get_min_proto_version(context) < TLS1_2_VERSION) {
    ::SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
  }
  ::SSL_CTX_set_client_cert_cb(context, note_wanted_certificate);
  // A server that is killed cannot end the TLS session, and that is no failure of TLS.
  ::SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_IGNORE_UNEXPECTED_EOF);
  // OpenSSL must not ask for a passphrase: nobody may be there to answer.
  ::SSL_CTX_set_default_passwd_cb(context, [](char*, int, int, void*) { return -1; });
  std::vector<LibraryFile> files;
  for (const std::string* file : {&options.ca_file, &options.certificate, &options.key}) {
    Result<LibraryFile> one = for_library(*file);
    if (!one.ok()) return Error{printable(*file) + " cannot be used: " + one.error().message};
    files.push_back(std::move(one).value());
  }
  const char* const ca_file = files[0].name.c_str();
  const char* const certificate = files[1].name.c_str();
  const char* const key = files[2].name.c_str();
  if (!options.ca_file.empty() && ::SSL_CTX_load_verify_file(context, ca_file) != 1) {
    return bad_file("--cacert: the certificates in", options.ca_file);
  }
  if (!options.ca_directory.empty()) {
    if (!is_hashed(options.ca_directory)) {
      return Error{"--cacertdir: " + printable(options.ca_directory) +
                   " has no certificates under their hashes; run: openssl rehash DIR"};
    }
    ::SSL_CTX_load_verify_dir(context, options.ca_directory.c_str());
  }
  if (options.ca_file.empty() && options.ca_directory.empty() && !options.insecure) {
    if (!load_system_cas(context, system)) return bad_file("the certificates in", system.file);
  }
  if (options.certificate.empty()) return context;
  if (::SSL_CTX_use_certificate_chain_file(context, certificate) != 1) {
    return bad_file("--cert: the certificate in", options.certificate);
  }
  if (::SSL_CTX_use_PrivateKey_file(context, key, SSL_FILETYPE_PEM) != 1) {
    return bad_file("--key: the key (without a passphrase, and that of --cert) in", options.key);
  }
  return context;
}

Result<SSL_CTX*> make_context(const TlsOptions& options, SystemCas& system) {
  if (has_own_libc()) ::OPENSSL_init_ssl(OPENSSL_INIT_NO_LOAD_CONFIG, nullptr);
  ::ERR_clear_error();
  SSL_CTX* const context = ::SSL_CTX_new(::TLS_client_method());
  if (context == nullptr)
    return Error{"OpenSSL cannot begin: " + words_for(::ERR_peek_last_error())};
  Result<SSL_CTX*> configured = configure(context, options, system);
  if (!configured.ok()) ::SSL_CTX_free(context);
  return configured;
}

// --- one connection ------------------------------------------------------------------------------

Session::Session(SSL* ssl, std::vector<std::string> names) : ssl_(ssl), names_(std::move(names)) {
  ::SSL_set_ex_data(ssl_, 0, this);
  if (names_.empty()) {
    ::SSL_set_verify(ssl_, SSL_VERIFY_NONE, nullptr);
  } else {
    ::SSL_set_verify(ssl_, SSL_VERIFY_PEER, verify);
  }
}

Session::~Session() {
  ::SSL_free(ssl_);
}

bool Session::is_right(X509* certificate) const {
  return std::any_of(names_.begin(), names_.end(), [certificate](const std::string& name) {
    return is_right_for(certificate, name);
  });
}

bool Session::begin(redisContext& context) {
  ::SSL_up_ref(ssl_);
  if (::redisInitiateSSL(&context, ssl_) == REDIS_OK) return true;  // it owns that reference now
  ::SSL_free(ssl_);
  return false;
}

TlsSession::Step Session::shake_hands() {
  ::ERR_clear_error();
  const int done = ::SSL_do_handshake(ssl_);
  if (done == 1) return Step::done;
  switch (::SSL_get_error(ssl_, done)) {
    case SSL_ERROR_WANT_READ:
      return Step::wants_read;
    case SSL_ERROR_WANT_WRITE:
      return Step::wants_write;
    default:
      return Step::failed;
  }
}

std::optional<std::int64_t> Session::certificate_ends() const {
  X509* const certificate = ::SSL_get1_peer_certificate(ssl_);
  if (certificate == nullptr) return std::nullopt;
  std::tm parts{};
  const bool known = ::ASN1_TIME_to_tm(::X509_get0_notAfter(certificate), &parts) == 1;
  ::X509_free(certificate);
  return known ? std::optional<std::int64_t>(::timegm(&parts)) : std::nullopt;
}

void Session::forget_errors() {
  ::ERR_clear_error();
}

bool Session::has_more() const {
  return ::SSL_pending(ssl_) > 0;
}

TlsSession::Failure Session::failure(bool heard) const {
  const long verdict = ::SSL_get_verify_result(ssl_);
  if (!names_.empty() && verdict == X509_V_ERR_HOSTNAME_MISMATCH) {
    return {true, "its certificate is not for " + printable(names_.front(), 255) +
                      "; if it is the right server, say by --sni what it is for"};
  }
  if (!names_.empty() && verdict != X509_V_OK) {
    const bool of_time =
        verdict == X509_V_ERR_CERT_HAS_EXPIRED || verdict == X509_V_ERR_CERT_NOT_YET_VALID;
    return {true, std::string("its certificate is not trusted: ") +
                      ::X509_verify_cert_error_string(verdict) +
                      (of_time ? "; renew it, or set the clock" : "; --cacert has to name its CA")};
  }
  const unsigned long error = ::ERR_peek_last_error();
  const int reason = error == 0 || ERR_SYSTEM_ERROR(error) ? 0 : ERR_GET_REASON(error);
  // The server's own words about that may be lost with the connection.
  if (lacks_certificate_ && !heard) return {true, "it wants a certificate of ours; see --cert"};
  if (is_about_certificate(reason)) {
    return {true,
            "it refuses our certificate (" + words_for(::ERR_peek_last_error()) + "); see --cert"};
  }
  if (reason == SSL_R_WRONG_VERSION_NUMBER || reason == SSL_R_PACKET_LENGTH_TOO_LONG) {
    return {false, "it does not speak TLS; is this a port for redis:// with one s?"};
  }
  return {false, reason == 0 ? "" : "TLS failed: " + words_for(::ERR_peek_last_error())};
}

// --- all connections -----------------------------------------------------------------------------

OpenSsl::OpenSsl(TlsOptions options, SystemCas system, SSL_CTX* context)
    : options_(std::move(options)),
      system_(std::move(system)),
      context_(context),
      can_read_again_(!is_pipe(system_.file)) {
  for (const std::string* file : {&options_.ca_file, &options_.certificate, &options_.key}) {
    can_read_again_ = can_read_again_ && (file->empty() || is_regular_file(*file));
  }
}

OpenSsl::~OpenSsl() {
  ::SSL_CTX_free(context_);
}

std::unique_ptr<TlsSession> OpenSsl::session(std::vector<std::string> names, bool sentinel) {
  if (std::exchange(used_, true) && can_read_again_) {
    // While files are being replaced, what was read before is better than nothing.
    if (const Result<SSL_CTX*> fresh = make_context(options_, system_); fresh.ok()) {
      ::SSL_CTX_free(std::exchange(context_, fresh.value()));
    }
  }
  // The dot at the end of a full name is for DNS alone.
  for (std::string& name : names) {
    if (name.size() > 1 && name.ends_with('.')) name.pop_back();
  }
  // Sentinels call the master by its address, but have names of their own in the URL.
  if (!options_.server_name.empty() && !sentinel) names.clear();
  if (!options_.server_name.empty()) names.push_back(options_.server_name);
  SSL* const ssl = ::SSL_new(context_);
  if (ssl == nullptr) throw std::bad_alloc();
  const auto name = std::find_if_not(names.begin(), names.end(), is_numeric);
  // RFC 6066: the name that is sent must not be an address.
  if (name != names.end()) {
    ::SSL_ctrl(ssl, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name,
               const_cast<char*>(name->c_str()));
  }
  if (options_.insecure) names.clear();
  return std::make_unique<Session>(ssl, std::move(names));
}

}  // namespace

Result<std::unique_ptr<Tls>> make_tls(TlsOptions options) {
  SystemCas system = find_system_cas();
  const Result<SSL_CTX*> context = make_context(options, system);
  // The files are read again later, from another working directory.
  for (std::string* name :
       {&options.ca_file, &options.ca_directory, &options.certificate, &options.key}) {
    if (!name->empty()) *name = absolute_path(*name);
  }
  if (!context.ok()) return context.error();
  return std::unique_ptr<Tls>(new OpenSsl(std::move(options), std::move(system), context.value()));
}

}  // namespace redlock::redis
