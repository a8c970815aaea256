// The trusted CA certificates.
//
// Parsing a full CA bundle costs several times as much as the rest of a run, whereas a hashed
// directory is read one certificate at a time. The system's bundle is therefore parsed only if
// verification with its directories fails. Certificates stay cached until their files change.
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
  X509_STORE* certificates() const { return store_.get(); }

 private:
  void use_system_cas(bool has_client_certificate);
  std::optional<Error> load(const std::string& bundle);
  bool load_system_bundle();

  // Paths are absolute, because the working directory changes when COMMAND starts.
  std::vector<std::string> directories_;
  /// The directory is from --cacertdir, so a store without its certificates is incomplete.
  bool requires_directory_ = false;
  /// Candidates in order of preference.
  std::vector<std::string> system_bundles_;
  /// The file in `store_`; empty if it has only the directories.
  std::string bundle_;
  OpenSslPtr<X509_STORE> store_;
  os::FileStamp stamp_;
};

}  // namespace redlock::redis
