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

/// The name services of nsswitch.conf(5) that a static build can use without shared libraries.
struct BuiltIn {
  /// The start of the `hosts:` line, up to the first service other than `files` and `dns`. For
  /// `files [NOTFOUND=continue] mdns dns`, it is `files [NOTFOUND=continue]`.
  std::string services;
  /// Whether `services` is the whole `hosts:` line, so that getent(1) is not needed for the rest.
  bool all = false;
};

/// Parses the `hosts:` line of `file`, the content of nsswitch.conf(5). The default is `files dns`.
BuiltIn built_in_services(std::string_view file);

}  // namespace redlock::os
