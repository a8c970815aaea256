// Runs lookups in short-lived child processes, so that an unresponsive name server, a hung disk or
// a slow command cannot block the event loop.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "os/event_loop.h"
#include "os/signals.h"
#include "redis/lookups.h"
#include "redis/password_source.h"

namespace redlock::redis {

class ForkedLookups : public Lookups {
 public:
  /// Must outlive its lookups, and `loop` must outlive it. `signals`: for the password command.
  ForkedLookups(os::EventLoop& loop, PasswordSource password, const os::InheritedSignals& signals)
      : loop_(loop), password_(std::move(password)), signals_(signals) {}

  /// Both fork, except for names in the hosts file. Destroying a lookup kills the child's process
  /// group and reaps the child.
  std::unique_ptr<Lookup> resolve(const std::string& host, std::uint16_t port,
                                  Addresses done) override;
  std::unique_ptr<Lookup> fetch_password(Password done) override;

  /// The child processes of the running lookups.
  const std::vector<pid_t>& children() const { return children_; }

 private:
  os::EventLoop& loop_;
  const PasswordSource password_;
  const os::InheritedSignals signals_;
  std::vector<pid_t> children_;
};

}  // namespace redlock::redis
