// The trusted CA certificates.
//
// Parsing a full CA bundle costs several times as much as the rest of a run, whereas a hashed
// directory is read one certificate at a time. Directories are therefore tried first, and the
// system's default bundle is parsed only if they cannot verify the server. Certificates stay cached
// until their files change.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "os/file_stamp.h"
#include "redis/openssl_util.h"
#include "redis/tls.h"

namespace redlock::redis {

class TrustStore {
 public:
  /// Uses the system's CAs unless `options` name others or disable verification. Fails if --cacert
  /// or --cacertdir is unusable.
  static Result<TrustStore> open(const TlsOptions& options);

  /// Verifies the chain in `handshake` with its parameters (purpose, security level), but not the
  /// host name. Returns X509_V_OK or an X509_V_ERR_* code.
  int verify(X509_STORE_CTX* handshake);

  /// The certificates loaded so far, or nullptr. Valid until the next verify().
  X509_STORE* certificates() const {
    return bundle_store_ ? bundle_store_.get() : directory_store_.get();
  }

 private:
  void use_system_cas();
  OpenSslPtr<X509_STORE> new_store() const;
  std::optional<Error> load_bundle();

  // Paths are absolute, because the working directory changes when COMMAND starts.
  std::vector<std::string> directories_;
  /// Candidates in order of preference; after a successful load, only that file.
  std::vector<std::string> bundles_;
  OpenSslPtr<X509_STORE> directory_store_;
  os::FileStamp directory_stamp_;
  /// Includes the directories, because a chain may need certificates from both.
  OpenSslPtr<X509_STORE> bundle_store_;
  os::FileStamp bundle_stamp_;
};

}  // namespace redlock::redis
