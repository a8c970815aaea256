// One server's run history, as far as acquisitions report it; see src/store/lua/lib/history.lua.
#pragma once

#include <cstdint>
#include <list>
#include <optional>
#include <string>

#include "base/time.h"
#include "core/requests.h"

namespace redlock::sim {

/// Runs are identified by run_name(), and times are on the server's clock. The limit of 20 entries
/// is not modelled, because only the latest entries of a slot are read.
class RunHistory {
 public:
  /// The last updated entry of `slot` that does not belong to `run`.
  std::optional<core::PastRun> previous_run(const std::string& run, std::uint32_t slot,
                                            TimePoint now) const;
  void record_acquisition(const std::string& run, core::Attempt attempt, std::uint32_t slot,
                          TimePoint now);
  /// Without `end`, removes the entry of that attempt. `default_slot` is for a run without an
  /// entry.
  void record_release(const std::string& run, core::Attempt attempt,
                      const std::optional<core::RunEnd>& end,
                      std::optional<std::uint32_t> default_slot, TimePoint now);
  /// The missing result of `run` has been reported; see record_break.lua.
  void record_unknown(const std::string& run);

 private:
  struct Entry {
    std::string run;
    core::Attempt attempt;
    std::optional<std::uint32_t> slot;
    TimePoint at;  ///< of the acquisition, or of the end once that is recorded
    Duration took;
    bool unfinished = false;
    bool has_end = false;
  };

  std::list<Entry>::iterator find(const std::string& run, TimePoint now);
  void store(const Entry& entry, TimePoint now);

  std::list<Entry> entries_;  ///< last updated first
  TimePoint expires_;
};

}  // namespace redlock::sim
