// The oracle of job_year_test.cpp: the scheduled times for which a job still owes a success. It
// is told what happens in the simulated world, and reads nothing that a server stores. Times are in
// seconds since the epoch.
#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>
#include <map>
#include <optional>

namespace redlock::test {

class OwedTimes {
 public:
  using Time = std::int64_t;
  static constexpr Time kNever = std::numeric_limits<Time>::max() / 2;

  enum class Kind {
    required,    ///< must be reported
    optional,    ///< was missed, but the manual says that it may not be reported
    documented,  ///< was not missed, but the manual says that it may be reported
  };
  struct Owed {
    /// The following scheduled time.
    Time next = 0;
    Kind kind = Kind::required;
    /// Why it is not `required`.
    const char* reason = "";
    bool has_failed = false;
  };
  struct Report {
    /// The job is overdue once this is more than the tolerance in the past.
    Time after = kNever;
    Owed cause = {};
  };

  void add(Time time, const Owed& owed) {
    if (time > done_until_) times_.insert_or_assign(time, owed);
  }

  void add_unless_owed(Time time, const Owed& owed) {
    if (!times_.contains(time)) add(time, owed);
  }

  /// A success makes up for all earlier times.
  void succeed(Time until) {
    done_until_ = std::max(done_until_, until);
    times_.erase(times_.begin(), times_.upper_bound(until));
  }

  /// Calls `change` with each time and its Owed. It returns whether to keep the time.
  template <class Change>
  void update(const Change& change) {
    for (auto each = times_.begin(); each != times_.end();)
      each = change(each->first, each->second) ? std::next(each) : times_.erase(each);
  }

  /// The earliest report for a time of this kind. `running` is the start of the run that holds the
  /// lock: it may be a long one, so it has until the following time.
  Report report(Kind kind, std::optional<Time> running) const {
    for (const auto& [time, owed] : times_) {
      if (owed.kind == kind) return {running && *running < owed.next ? owed.next : time, owed};
    }
    return {};
  }

  /// The first time that was really missed.
  Time first_missed() const {
    for (const auto& [time, owed] : times_) {
      if (owed.kind != Kind::documented) return time;
    }
    return kNever;
  }

  std::size_t size() const { return times_.size(); }

 private:
  std::map<Time, Owed> times_;
  Time done_until_ = 0;
};

}  // namespace redlock::test
