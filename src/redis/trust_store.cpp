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

/// The files that are named as by `openssl rehash`: 8 hex digits, a dot and a number.
std::vector<std::string> hash_links(const std::vector<std::string>& directories) {
  std::vector<std::string> links;
  for (const std::string& directory : directories) {
    std::error_code unreadable;
    for (const auto& entry : std::filesystem::directory_iterator(directory, unreadable)) {
      const std::string name = entry.path().filename().string();
      const std::size_t digits = name.find_first_not_of("0123456789abcdefABCDEF");
      if (name.size() > 9 && digits == 8 && name[8] == '.') links.push_back(entry.path());
    }
  }
  return links;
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
    if (hash_links({options.ca_directory}).empty()) {
      return Error{
          fmt::format("--cacertdir: {} contains no certificate hash links; run: openssl rehash DIR",
                      printable(options.ca_directory))};
    }
    trust.directories_ = {absolute_path(options.ca_directory)};
    trust.requires_directory_ = true;
  }
  if (!options.ca_file.empty()) {
    const auto error = trust.load(absolute_path(options.ca_file));
    if (error) return Error{"--cacert: " + error->message};
  }
  if (options.ca_file.empty() && options.ca_directory.empty() && !options.insecure) {
    trust.use_system_cas(!options.certificate.empty());
  }
  return trust;
}

void TrustStore::use_system_cas(bool has_client_certificate) {
  const std::string file = environment_value(::X509_get_default_cert_file_env());
  std::string list = environment_value(::X509_get_default_cert_dir_env());
  const bool overridden = !file.empty() || !list.empty();
  if (list.empty()) {
    list = ::X509_get_default_cert_dir();
    std::error_code missing;
    if (!std::filesystem::equivalent(list, kHashedDirectory, missing)) {
      list = fmt::format("{}:{}", list, kHashedDirectory);
    }
  }
  for (std::string_view rest = list; !rest.empty();) {
    const std::string directory(take_field(rest, ":"));
    if (!directory.empty()) directories_.push_back(absolute_path(directory));
  }
  const bool has_hashed = !hash_links(directories_).empty();
  system_bundles_ = {file.empty() ? ::X509_get_default_cert_file() : absolute_path(file)};
  // A default directory may hold only a few local additions to the distribution's bundle.
  if (!overridden || !has_hashed) {
    system_bundles_.insert(system_bundles_.end(), std::begin(kBundles), std::end(kBundles));
  }
  // SSL_CERT_FILE may be a pipe or descriptor that cannot be opened later, or supply the client's
  // intermediate certificates.
  const bool is_transient =
      is_pipe(file) || file.starts_with("/dev/") || file.starts_with("/proc/");
  if (!has_hashed || is_transient || (has_client_certificate && !file.empty()))
    load_system_bundle();
}

/// As in OpenSSL, unusable files are ignored.
bool TrustStore::load_system_bundle() {
  const auto loads = [this](const std::string& bundle) { return !load(bundle).has_value(); };
  const bool loaded = std::ranges::any_of(system_bundles_, loads);
  std::erase_if(system_bundles_, is_pipe);
  return loaded;
}

/// Builds the store from the directories and `bundle`, which may be empty, unless the files are
/// unchanged. If they are missing or invalid, as during a replacement, the previous store remains.
std::optional<Error> TrustStore::load(const std::string& bundle) {
  std::vector<std::string> files = hash_links(directories_);
  if (files.empty() && (requires_directory_ || bundle.empty())) return Error{"no CA certificates"};
  if (!bundle.empty()) files.push_back(bundle);
  os::FileStamp stamp = os::stamp_files(files);
  if (stamp == stamp_) return std::nullopt;

  OpenSslPtr<X509_STORE> store(::X509_STORE_new());
  if (!store) return Error{"out of memory"};
  if (!bundle.empty()) {
    auto error = load_pem("the CA file", bundle, [&store](const char* name) {
      return ::X509_STORE_load_file(store.get(), name);
    });
    if (error) return error;
  }
  for (const std::string& directory : directories_) {
    ::X509_STORE_load_path(store.get(), directory.c_str());
  }
  store_ = std::move(store);
  stamp_ = std::move(stamp);
  bundle_ = bundle;
  return std::nullopt;
}

int TrustStore::verify(X509_STORE_CTX* handshake) {
  // Reading a pipe again would block the event loop.
  if (!is_pipe(bundle_)) load(bundle_);
  const int result = verify_chain(store_.get(), handshake);
  if (result == X509_V_OK || !bundle_.empty() || !load_system_bundle()) return result;
  return verify_chain(store_.get(), handshake);
}

}  // namespace redlock::redis
