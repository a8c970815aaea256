// A line of output of --overdue or --within.
#pragma once

#include <optional>
#include <string>

#include "base/strong.h"
#include "base/wall_time.h"
#include "redis/url.h"
#include "render/format.h"

namespace redlock::monitor {

struct Alert {
  /// The line to print; printable, and without a newline. If it is empty, --remind only stores the
  /// alert, so that no later check prints it.
  std::string text = {};
  /// Identifies the problem among those of the job, whatever `text` says. Empty if the line needs
  /// no attention, as for a job that passes; -q omits such a line.
  std::string topic = {};
  /// The job that the alert is about; nullopt for a problem of the whole check.
  std::optional<LockKey> job = {};
  /// When the problem began, if that is known. An earlier report does not suppress it.
  std::optional<WallTime> since = {};
  /// Whether this is an event, which --remind prints once, instead of a problem that lasts.
  bool is_event = false;
  /// Whether this is a job's result, which goes to stdout. Other alerts are logged.
  bool is_result = false;
  /// Whether another check has printed this alert recently, so that -q omits it.
  bool is_repeat = false;
};

/// The alert about a failed server, if a quorum remains. `error` is "SERVER: REASON".
inline Alert server_alert(const redis::Url& url, const std::string& error) {
  return {.text = render::strip_trailing_period(error) + "; the other servers still form a quorum",
          .topic = url.display()};
}

}  // namespace redlock::monitor
