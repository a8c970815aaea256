#include "report/server_warnings.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "base/duration.h"
#include "core/deadlines.h"
#include "render/format.h"

namespace redlock::report {
namespace {

std::string too_slow(const core::ServerReport& report) {
  return fmt::format("answered too late: its reply took {}, too long for this --ttl",
                     format_duration(report.round_trip));
}

}  // namespace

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
    const std::string reason = render::strip_trailing_period(report.reason);
    all.push_back(names_[i] + ": " + (reason.empty() ? "no reply" : reason));
  }
  if (!due || all.empty()) return {};

  const bool enough = names_.size() - all.size() >= core::quorum_of(names_.size());
  std::string outlook;
  if (enough && all.size() == 1) {
    outlook = "a quorum still holds the lease; check the unavailable server";
  } else if (enough) {
    outlook = "a quorum still holds the lease; check the unavailable servers";
  } else {
    const Duration left = std::max(lease_.valid_until() - now, Duration());
    outlook = fmt::format("the lease ends in {} unless they recover", format_duration(left));
  }
  return fmt::format("{} of {} servers {} unavailable: {}; {}", all.size(), names_.size(),
                     all.size() == 1 ? "is" : "are", fmt::join(all, "; "), outlook);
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
  std::vector<std::string> hidden;
  for (std::size_t i = 0; i < names_.size(); ++i) {
    if (lease_.report(ServerIndex(i)).uptime_hidden) hidden.push_back(names_[i]);
  }
  if (hidden.empty()) return {};

  return fmt::format(
      "INFO is denied by {}: --min-uptime and duplicate server detection are disabled there; add "
      "+info to the ACL",
      fmt::join(hidden, ", "));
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

/// Why `server` has not granted the lock; empty if no problem is known.
std::string FailureReasons::of_server(std::size_t server, bool include_held, TimePoint now) const {
  const core::ServerReport& report = lease_.report(ServerIndex(server));
  if (report.duplicate_of) {
    return fmt::format("it is the same server as {}; list each server once",
                       servers_[report.duplicate_of->get()]);
  }

  const core::Timing& timing = lease_.config().timing;
  if (report.reply_code == core::ReplyCode::granted && report.round_trip > timing.renew_interval) {
    return too_slow(report);
  }
  if (report.reply_code == core::ReplyCode::granted) return {};
  if (report.reply_code == core::ReplyCode::held) {
    if (!include_held) return {};
    return report.holder.is_pause ? "paused" : "held by another client";
  }
  if (!report.reason.empty()) return render::strip_trailing_period(report.reason);

  // If this attempt has only just started, the error of the previous one is more informative.
  const Duration waited = now - report.awaiting_since;
  if (waited < timing.node_timeout && !report.previous_reason.empty()) {
    return render::strip_trailing_period(report.previous_reason);
  }
  if (!report.overdue && waited < timing.node_timeout) return {};

  const auto [error, hint] = pending_(server);
  if (!error.empty()) return error;
  if (timing.strict_node_timeout)
    return fmt::format("no reply within {}{}", format_duration(timing.node_timeout), hint);
  if (report.round_trip > timing.renew_interval) return too_slow(report);
  return fmt::format("no reply within {}{}", format_duration(std::max(waited, timing.node_timeout)),
                     hint);
}

std::string FailureReasons::of_servers(bool include_held, TimePoint now) const {
  std::vector<std::string> all;
  std::vector<std::string> open;
  for (std::size_t i = 0; i < servers_.size(); ++i) {
    const std::string reason = of_server(i, include_held, now);
    const bool awaits_reply = !lease_.report(ServerIndex(i)).awaiting_since.is_never();
    if (!reason.empty()) {
      all.push_back(servers_[i] + ": " + reason);
    } else if (awaits_reply) {
      const auto [error, hint] = pending_(i);
      open.push_back(servers_[i] + ": " + (error.empty() ? "no reply yet" + hint : error));
    }
  }

  // List servers with pending requests only if the other failures do not explain the result.
  const std::size_t enough = servers_.size() - core::quorum_of(servers_.size()) + 1;
  const bool is_explained = include_held ? all.size() >= enough : !all.empty();
  if (!is_explained) all.append_range(open);
  return fmt::format("{}", fmt::join(all, "; "));
}

std::string FailureReasons::of_refusal(bool include_held, TimePoint now) const {
  std::string reasons = of_servers(include_held, now);
  if (!reasons.empty()) return reasons;
  return fmt::format("{}: answered too late to start COMMAND", fmt::join(servers_, ", "));
}

std::string FailureReasons::of_renewal(TimePoint now, TimePoint resumed_at) const {
  const Duration node_timeout = lease_.config().timing.node_timeout;
  std::vector<std::string> all;
  for (std::size_t i = 0; i < servers_.size(); ++i) {
    const core::ServerReport& report = lease_.report(ServerIndex(i));
    std::string reason = render::strip_trailing_period(report.reason);
    if (report.reply_code == core::ReplyCode::gone) {
      reason = "key not found";
    } else if (report.reply_code == core::ReplyCode::held ||
               report.reply_code == core::ReplyCode::foreign) {
      reason = "held by another client";
    } else if (report.awaiting_since.is_never()) {
      continue;
    } else if (std::max(report.awaiting_since, resumed_at) + node_timeout <= now) {
      const std::string pending = pending_(i).error;
      const bool is_stale = now - report.received_at > lease_.connect_limit();
      if (reason.empty() || (is_stale && !pending.empty())) reason = pending;
      if (reason.empty()) reason = "no reply for " + format_duration(now - report.awaiting_since);
    }
    if (!reason.empty()) all.push_back(servers_[i] + ": " + reason);
  }
  return fmt::format("{}", fmt::join(all, "; "));
}

std::string FailureReasons::of_release() const {
  std::vector<std::string> all;
  for (std::size_t i = 0; i < servers_.size(); ++i) {
    const core::ServerReport& report = lease_.report(ServerIndex(i));
    if (!lease_.may_have_key(ServerIndex(i)) && !lease_.needs_record(ServerIndex(i))) continue;
    const std::string reason =
        report.reason.empty() ? pending_(i).error : render::strip_trailing_period(report.reason);
    all.push_back(servers_[i] + ": " + (reason.empty() ? "no reply" : reason));
  }
  return fmt::format("{}", fmt::join(all, "; "));
}

}  // namespace redlock::report
