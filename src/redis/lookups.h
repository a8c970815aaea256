// Interface to the work that may block, and is therefore done by another process: name resolution,
// and passwords that come from a file or a command.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "os/dns.h"

namespace redlock::redis {

using os::Address;

/// Never blocks. Each `done` is called at most once, from the event loop and never synchronously.
class Lookups {
 public:
  /// A running lookup. Destroying it, which `done` may do, cancels it.
  class Lookup {
   public:
    Lookup() = default;
    Lookup(const Lookup&) = delete;
    Lookup& operator=(const Lookup&) = delete;
    virtual ~Lookup() = default;
  };
  using Addresses = std::function<void(Result<std::vector<Address>>)>;
  using Password = std::function<void(Result<std::string>)>;

  Lookups() = default;
  Lookups(const Lookups&) = delete;
  Lookups& operator=(const Lookups&) = delete;
  virtual ~Lookups() = default;

  /// Resolves `host` (a name, not a numeric address): at least one address, or an error that names
  /// the host.
  virtual std::unique_ptr<Lookup> resolve(const std::string& host, std::uint16_t port,
                                          Addresses done) = 0;
  /// Fetches the current password. An error never contains any part of it.
  virtual std::unique_ptr<Lookup> fetch_password(Password done) = 0;
};

}  // namespace redlock::redis
