#include "redis/trust_store.h"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <iterator>
#include <string_view>
#include <system_error>
#include <utility>

#include "base/path.h"
#include "base/text.h"

namespace redlock::redis {
namespace {

// A static build also runs on distributions whose paths differ from OpenSSL's built-in defaults.
constexpr const char* kHashedDirectory = "/etc/ssl/certs";
constexpr const char* kBundles[] = {"/etc/ssl/certs/ca-certificates.crt",
                                    "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem",
                                    "/etc/ssl/cert.pem"};

/// Whether `directory` has a file named as by `openssl rehash`: 8 hex digits, a dot and a number.
bool is_hashed(const std::string& directory) {
  std::error_code unreadable;
  for (const auto& entry : std::filesystem::directory_iterator(directory, unreadable)) {
    const std::string name = entry.path().filename().string();
    const std::size_t digits = name.find_first_not_of("0123456789abcdefABCDEF");
    if (name.size() > 9 && digits == 8 && name[8] == '.') return true;
  }
  return false;
}

std::string environment_value(const char* variable) {
  const char* const value = std::getenv(variable);
  return value != nullptr ? value : "";
}

/// An X509_STORE_CTX can be used only once, so this verifies a copy of `handshake`.
int verify_chain(X509_STORE* store, X509_STORE_CTX* handshake) {
  const OpenSslPtr<X509_STORE_CTX> copy(::X509_STORE_CTX_new());
  if (!copy ||
      ::X509_STORE_CTX_init(copy.get(), store, ::X509_STORE_CTX_get0_cert(handshake),
                            ::X509_STORE_CTX_get0_untrusted(handshake)) != 1 ||
      ::X509_VERIFY_PARAM_set1(::X509_STORE_CTX_get0_param(copy.get()),
                               ::X509_STORE_CTX_get0_param(handshake)) != 1) {
    return X509_V_ERR_OUT_OF_MEM;
  }
  if (::X509_verify_cert(copy.get()) == 1) return X509_V_OK;
  const int error = ::X509_STORE_CTX_get_error(copy.get());
  return error == X509_V_OK ? X509_V_ERR_UNSPECIFIED : error;
}

}  // namespace

Result<TrustStore> TrustStore::open(const TlsOptions& options) {
  TrustStore trust;
  if (!options.ca_directory.empty()) {
    if (!is_hashed(options.ca_directory)) {
      return Error{
          fmt::format("--cacertdir: {} contains no certificate hash links; run: openssl rehash DIR",
                      printable(options.ca_directory))};
    }
    trust.directories_ = {absolute_path(options.ca_directory)};
  }
  if (!options.ca_file.empty()) {
    trust.bundles_ = {absolute_path(options.ca_file)};
    if (const auto error = trust.load_bundle()) return Error{"--cacert: " + error->message};
  }
  if (options.ca_file.empty() && options.ca_directory.empty() && !options.insecure) {
    trust.use_system_cas();
  }
  return trust;
}

void TrustStore::use_system_cas() {
  const std::string file = environment_value(::X509_get_default_cert_file_env());
  std::string list = environment_value(::X509_get_default_cert_dir_env());
  const bool overridden = !file.empty() || !list.empty();
  if (list.empty()) list = fmt::format("{}:{}", ::X509_get_default_cert_dir(), kHashedDirectory);
  for (std::string_view rest = list; !rest.empty();) {
    const std::string directory(take_field(rest, ":"));
    if (!directory.empty()) directories_.push_back(absolute_path(directory));
  }
  const bool has_hashed = std::ranges::any_of(directories_, is_hashed);
  bundles_ = {file.empty() ? ::X509_get_default_cert_file() : absolute_path(file)};
  // A default directory may hold only a few local additions to the distribution's bundle.
  if (!overridden || !has_hashed) {
    bundles_.insert(bundles_.end(), std::begin(kBundles), std::end(kBundles));
  }
  // Load it before any timeout runs if it is certain to be needed, or is a pipe or a descriptor
  // that cannot be opened later. As in OpenSSL, an unusable file is ignored.
  if (!has_hashed || is_pipe(file) || file.starts_with("/dev/") || file.starts_with("/proc/")) {
    load_bundle();
  }
}

OpenSslPtr<X509_STORE> TrustStore::new_store() const {
  OpenSslPtr<X509_STORE> store(::X509_STORE_new());
  for (const std::string& directory : directories_) {
    if (store) ::X509_STORE_load_path(store.get(), directory.c_str());
  }
  return store;
}

/// Does nothing if the files are unchanged. A failure, as while the file is being replaced, keeps
/// the previous certificates.
std::optional<Error> TrustStore::load_bundle() {
  std::optional<Error> error;
  for (const std::string& bundle : bundles_) {
    std::vector<std::string> paths = directories_;
    paths.push_back(bundle);
    os::FileStamp stamp = os::stamp_files(paths);
    if (stamp == bundle_stamp_) return std::nullopt;
    OpenSslPtr<X509_STORE> store = new_store();
    error = load_pem("the CA file", bundle, [&store](const char* name) {
      return store ? ::X509_STORE_load_file(store.get(), name) : 0;
    });
    if (error) continue;
    bundle_store_ = std::move(store);
    bundle_stamp_ = std::move(stamp);
    bundles_ = {paths.back()};
    break;
  }
  return error;
}

int TrustStore::verify(X509_STORE_CTX* handshake) {
  os::FileStamp stamp = os::stamp_files(directories_);
  if (directory_store_ && stamp == directory_stamp_ &&
      verify_chain(directory_store_.get(), handshake) == X509_V_OK) {
    return X509_V_OK;
  }
  // Also after a failure: overwriting a certificate does not change its directory's stamp.
  directory_stamp_ = std::move(stamp);
  directory_store_ = new_store();
  const int result = verify_chain(directory_store_.get(), handshake);
  if (result == X509_V_OK) return result;

  // Reading a pipe again would block the event loop.
  if (std::ranges::none_of(bundles_, is_pipe)) load_bundle();
  return bundle_store_ ? verify_chain(bundle_store_.get(), handshake) : result;
}

}  // namespace redlock::redis
