#include "delays.h"

#include <fmt/format.h>
#include <unistd.h>

#include <cstdint>
#include <cstdio>
#include <list>
#include <sstream>

#include "execution.h"
#include "support/network/proxy.h"

namespace redlock::bench {

void serve_delays(const std::vector<std::string>& routes) {
  std::list<test::Proxy> proxies;
  for (const std::string& route : routes) {
    std::uint16_t target = 0;
    char separator = 0;
    int delay_ms = 0;
    std::istringstream fields(route);
    if (!(fields >> target >> separator >> delay_ms) || separator != ':') {
      fatal("invalid route: '" + route + "'");
    }
    proxies.emplace_back(target).delay(test::milliseconds(delay_ms));
  }

  for (const test::Proxy& proxy : proxies) fmt::print("{} ", proxy.port());
  fmt::print("\n");
  std::fflush(stdout);

  for (;;) ::pause();
}

}  // namespace redlock::bench
