// A test certificate authority and the certificates that it issues.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "support/base/temp_dir.h"

namespace redlock::test {

class Certificates {
 public:
  Certificates();

  /// Issues a certificate for `names` (such as "DNS:localhost,IP:127.0.0.1") and writes `name`.crt
  /// and `name`.key, replacing existing files.
  void sign(const std::string& name, const std::string& names, int days = 30) const;
  /// Replaces the CA certificate by one with the same key that is valid for `days`.
  void renew_ca(int days) const;
  std::string file(const std::string& name) const { return directory_.file(name); }
  /// Path of the CA certificate.
  std::string ca_certificate() const { return file("ca.crt"); }

  /// redis-server arguments for TLS on `port` with the certificate `name`. `clients` is the value
  /// of tls-auth-clients: "yes", "no" or "optional".
  std::vector<std::string> server_arguments(std::uint16_t port, const std::string& name = "server",
                                            const std::string& clients = "no") const;

 private:
  TempDir directory_;
};

}  // namespace redlock::test
