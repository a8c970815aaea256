// Host name resolution that follows nsswitch.conf(5), also in a static build.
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

/// Returns at least one address, or an error. May block for a long time.
Result<std::vector<Address>> find_addresses(const std::string& host, std::uint16_t port);

/// In a static build, resolves from /etc/hosts without blocking. Empty if a full lookup is needed.
std::vector<Address> find_in_hosts_file(const std::string& host, std::uint16_t port);

/// The name services that a static build can use directly.
struct BuiltIn {
  /// The leading `files` and `dns` entries of the `hosts:` line, with their actions.
  std::string services;
  /// The line has no other services.
  bool all = false;
};

/// Extracts them from `file`, the content of an nsswitch.conf(5).
BuiltIn built_in_services(std::string_view file);

}  // namespace redlock::os
