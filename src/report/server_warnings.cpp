#include "report/server_warnings.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "base/duration.h"
#include "core/deadlines.h"
#include "report/format.h"

namespace redlock::report {

std::string server_count_warning(std::size_t servers) {
  if (servers < 2 || servers % 2 == 1) return {};
  if (servers == 2) {
    return "2 servers tolerate no failure, because the quorum requires both; use 1 or 3";
  }
  return fmt::format(
      "{} servers tolerate the loss of {}, the same as {} servers; use an odd number", servers,
      servers - core::quorum_of(servers), servers - 1);
}

bool ServerWarnings::is_overdue(const core::ServerReport& report, TimePoint now) const {
  return !report.duplicate_of && report.awaiting_since + lease_.config().timing.node_timeout <= now;
}

bool ServerWarnings::all_replied(TimePoint now) const {
  for (std::size_t i = 0; i < names_.size(); ++i) {
    const core::ServerReport& report = lease_.report(ServerIndex(i));
    if (!report.awaiting_since.is_never() && !is_overdue(report, now)) return false;
  }
  return true;
}

std::string ServerWarnings::unavailable_warning(TimePoint now, bool last) const {
  std::vector<std::string> all;
  bool due = last;
  for (std::size_t i = 0; i < names_.size(); ++i) {
    const core::ServerReport& report = lease_.report(ServerIndex(i));
    const bool overdue = is_overdue(report, now);
    due = due || overdue;
    // Include known errors before their timeout, because the warning is logged only once.
    const bool fails =
        !report.duplicate_of && !report.awaiting_since.is_never() && !report.reason.empty();
    if (!overdue && !fails) continue;
    const std::string reason = strip_trailing_period(report.reason);
    all.push_back(names_[i] + ": " + (reason.empty() ? "no reply" : reason));
  }
  if (!due || all.empty()) return {};
  const bool enough = names_.size() - all.size() >= core::quorum_of(names_.size());
  return fmt::format(
      "{} of {} servers {} unavailable: {}; {}", all.size(), names_.size(),
      all.size() == 1 ? "is" : "are", fmt::join(all, "; "),
      enough ? (all.size() == 1 ? "a quorum still holds the lease; check the unavailable server"
                                : "a quorum still holds the lease; check the unavailable servers")
             : fmt::format("the lease ends in {} unless they recover",
                           format_duration(std::max(lease_.valid_until() - now, Duration()))));
}

std::string ServerWarnings::duplicate_warning() const {
  for (std::size_t i = 0; i < names_.size(); ++i) {
    const auto duplicate_of = lease_.report(ServerIndex(i)).duplicate_of;
    if (!duplicate_of) continue;
    return fmt::format(
        "{} and {} are the same server, which counts once in the quorum; list each server once",
        names_[duplicate_of->get()], names_[i]);
  }
  return {};
}

std::string ServerWarnings::uptime_warning() const {
  std::string list;
  for (std::size_t i = 0; i < names_.size(); ++i) {
    if (!lease_.report(ServerIndex(i)).uptime_hidden) continue;
    list += (list.empty() ? "" : ", ") + names_[i];
  }
  if (list.empty()) return {};
  return fmt::format(
      "INFO is denied by {}: --min-uptime and duplicate server detection are disabled there; add "
      "+info to the ACL",
      list);
}

std::vector<std::string> ServerWarnings::due(TimePoint now, bool last) {
  std::vector<std::string> lines;
  const auto add_once = [&lines](bool& reported, std::string text) {
    if (reported || text.empty()) return;
    reported = true;
    lines.push_back(std::move(text));
  };
  if (last || all_replied(now)) add_once(uptime_reported_, uptime_warning());
  if (names_.size() == 1) return lines;
  add_once(duplicate_reported_, duplicate_warning());
  add_once(unavailable_reported_, unavailable_warning(now, last));
  return lines;
}

TimePoint ServerWarnings::wakeup() const {
  TimePoint when = TimePoint::never();
  if (unavailable_reported_ || names_.size() == 1) return when;
  for (std::size_t i = 0; i < names_.size(); ++i) {
    const core::ServerReport& report = lease_.report(ServerIndex(i));
    if (report.duplicate_of) continue;
    when = std::min(when, report.awaiting_since + lease_.config().timing.node_timeout);
  }
  return when;
}

}  // namespace redlock::report
