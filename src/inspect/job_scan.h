// Finds the locks on one master that --list or --history has to read. A server may have millions of
// other keys, and the counters of all names ever used, so these cost no script call and no memory.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "config/config.h"
#include "inspect/key_scan.h"
#include "store/scripts.h"

namespace redlock::inspect {

class JobScan : public KeyScan {
 public:
  JobScan(const config::Config& config, Progress* progress, std::size_t index);

  struct Found {
    /// If false, the job consists only of `counter`: its runs have not written a history.
    bool needs_read = false;
    std::uint64_t counter = 0;
  };
  /// By lock key. All names match the glob.
  std::map<std::string, Found> found;
  /// For --history: the keys of slots that are held or were used recently, by the key of their job.
  std::map<std::string, std::set<std::string>> slots;

 private:
  void on_key(const std::string& key) override;
  void on_list_key(const std::string& key);
  void on_counter(const LockKey& lock, const redis::Reply& reply);
  void add_if_exists(const LockKey& lock, const std::string& key,
                     std::int64_t min_pttl = store::scripts::kPttlNoExpiry);
  void add(const LockKey& lock, Found entry = {.needs_read = true, .counter = 0});
  bool matches(const LockKey& lock) const;

  const config::Config& config_;
  const std::int64_t started_ms_;
  std::size_t bytes_ = 0;
};

}  // namespace redlock::inspect
