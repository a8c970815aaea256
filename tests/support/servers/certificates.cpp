#include "support/servers/certificates.h"

#include <doctest/doctest.h>

#include "support/processes/launch.h"

namespace redlock::test {
namespace {

void openssl(const std::string& directory, std::vector<std::string> args) {
  args.insert(args.begin(), "openssl");
  CHECK_EXIT(Launch(args).cwd(directory).run(), exit_with(0));
}

const std::vector<std::string> kNewKey{"req",    "-newkey",  "ec",
                                       "-nodes", "-pkeyopt", "ec_paramgen_curve:prime256v1"};

std::vector<std::string> request(const std::vector<std::string>& extra) {
  std::vector<std::string> args = kNewKey;
  args.append_range(extra);
  return args;
}

}  // namespace

Certificates::Certificates() {
  openssl(directory_.path(), request({"-x509", "-days", "30", "-subj", "/CN=authority of a test",
                                      "-keyout", "ca.key", "-out", "ca.crt"}));
  sign("server", "DNS:localhost,IP:127.0.0.1");
}

void Certificates::renew_ca(int days) const {
  openssl(directory_.path(), {"x509", "-in", "ca.crt", "-key", "ca.key", "-days",
                              std::to_string(days), "-out", "ca.crt"});
}

void Certificates::sign(const std::string& name, const std::string& names, int days) const {
  directory_.write(name + ".ext", "subjectAltName=" + names);
  openssl(directory_.path(),
          request({"-subj", "/CN=" + name, "-keyout", name + ".key", "-out", name + ".csr"}));
  openssl(directory_.path(), {"x509", "-req", "-in", name + ".csr", "-CA", "ca.crt", "-CAkey",
                              "ca.key", "-CAcreateserial", "-days", std::to_string(days),
                              "-extfile", name + ".ext", "-out", name + ".crt"});
}

std::vector<std::string> Certificates::server_arguments(std::uint16_t port, const std::string& name,
                                                        const std::string& clients) const {
  return {"--tls-port",         std::to_string(port),
          "--tls-cert-file",    file(name + ".crt"),
          "--tls-key-file",     file(name + ".key"),
          "--tls-ca-cert-file", ca_certificate(),
          "--tls-auth-clients", clients};
}

}  // namespace redlock::test
