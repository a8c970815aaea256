// What is worth saying of the servers of a quorum while all is well on the whole: a list that
// cannot bear what it seems to, servers that may not say how long they have been up, and, once a
// run, those that do not answer.
#pragma once

#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "base/time.h"
#include "core/lease.h"

namespace redlock::report {

/// Why a list of so many servers is a poor one; empty when it is not.
std::string list_advice(std::size_t servers);

/// For whoever has named no server: perhaps a setting was lost on the way, and every host runs the
/// job.
inline constexpr const char* kNoServerNamed =
    "no server was named, so locks are on this host alone: name the one that all hosts share by "
    "-r, REDLOCK_RUN_REDIS or /etc/redlock-run.conf, or say -r redis://127.0.0.1 if this host "
    "is enough";

class ServerWatch {
 public:
  /// `lease` must outlive it; `names` are the servers' by index.
  ServerWatch(const core::Lease& lease, std::vector<std::string> names)
      : lease_(lease), names_(std::move(names)) {}

  /// The lines that have become due, each once a run. To be asked while the lease is held, and at
  /// its release with `last`, when nothing is waited for any more.
  std::vector<std::string> due(TimePoint now, bool last);
  /// When due() may have something to say if nothing happens before.
  TimePoint wakeup() const;

 private:
  /// But for those that have been silent for too long.
  bool all_heard(TimePoint now) const;
  bool is_due(const core::NodeReport& report, TimePoint now) const;
  std::string missing(TimePoint now, bool last) const;
  std::string twins() const;
  std::string hidden_uptimes() const;

  const core::Lease& lease_;
  const std::vector<std::string> names_;
  bool missing_said_ = false;
  bool twins_said_ = false;
  bool hidden_said_ = false;
};

}  // namespace redlock::report
