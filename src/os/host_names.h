// The addresses of a host, as the system's own programs find them.
#pragma once

#include <sys/socket.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace redlock::os {

/// A socket address, including the port.
struct Address {
  sockaddr_storage storage{};
  socklen_t length = 0;
};

/// Asks whatever services the system has for names, which may take long. At least one address, or
/// the reason why there is none.
Result<std::vector<Address>> find_addresses(const std::string& host, std::uint16_t port);

/// The same from /etc/hosts alone, which takes no time; empty if that does not decide.
std::vector<Address> find_in_hosts_file(const std::string& host, std::uint16_t port);

/// Which services a program with the C library linked in has itself.
struct BuiltIn {
  /// Those at the beginning of the line `hosts:`, with what is to be done after each.
  std::string services;
  /// There are no others behind them.
  bool all = false;
};

/// `file`: the content of an nsswitch.conf(5).
BuiltIn built_in_services(std::string_view file);

}  // namespace redlock::os
