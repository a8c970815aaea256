#include <doctest/doctest.h>

#include <string>

#include "os/dns.h"

namespace redlock::os {
namespace {

void check(const std::string& file, const std::string& services, bool all) {
  CAPTURE(file);
  const BuiltIn found = built_in_services(file);
  CHECK(found.services == services);
  CHECK(found.all == all);
}

TEST_CASE("files and dns are built in") {
  check("hosts: files dns\n", "files dns", true);
  check("passwd: files systemd\nhosts:\t\tfiles\n", "files", true);
  check("  hosts:dns [!UNAVAIL=return] files # as always", "dns [!UNAVAIL=return] files", true);
}

TEST_CASE("built-in resolution stops at the first service other than files or dns") {
  check("hosts: files mdns4_minimal [NOTFOUND=return] dns", "files", false);
  check("hosts: files dns myhostname", "files dns", false);
  check("hosts: mymachines resolve [!UNAVAIL=return] files dns", "", false);
}

TEST_CASE("the default without a hosts line is files and dns") {
  check("", "files dns", true);
  check("#hosts: ldap\npasswd: files\n", "files dns", true);
}

TEST_CASE("the last hosts line counts, as in glibc") {
  check("hosts: files\nhosts: dns\n", "dns", true);
  check("hosts: ldap\nhosts : files\n# hosts: dns\nhostsx: dns", "files", true);
}

}  // namespace
}  // namespace redlock::os
