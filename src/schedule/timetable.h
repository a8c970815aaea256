// The times of a schedule that another host has stored.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "base/result.h"
#include "schedule/cron.h"
#include "schedule/time_zone.h"

namespace redlock::schedule {

/// All times are in seconds since the epoch, and agree with current_occurrence().
class Timetable {
 public:
  /// The arguments are an untrusted Cron::text() and zone_name(). The error message is printable.
  static Result<Timetable> parse(const std::string& expression, const std::string& zone);

  /// The earliest scheduled time after `time`.
  std::int64_t first_after(std::int64_t time) const;
  /// The latest scheduled time at or before `time`.
  std::int64_t last_until(std::int64_t time) const;

 private:
  Timetable(Cron cron, UtcOffset zone) : cron_(std::move(cron)), zone_(std::move(zone)) {}

  Cron cron_;
  UtcOffset zone_;
};

}  // namespace redlock::schedule
