// Messages about losing and releasing the lease.
#include <fmt/format.h>
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/duration.h"
#include "report/run_logger.h"

namespace redlock::report {
namespace {

/// Whether a full-screen program, such as a pager or editor, is active and would erase a message.
bool is_full_screen() {
  termios modes{};
  return ::tcgetattr(STDERR_FILENO, &modes) == 0 && (modes.c_lflag & ICANON) == 0;
}

}  // namespace

Duration RunLogger::expires_within(TimePoint now) const {
  return std::max(config_.lock.timing.ttl,
                  config_.lock.min_hold - (granted_ ? now - granted_at_ : Duration()));
}

void RunLogger::log_lost(core::Loss why, TimePoint now) {
  if (std::exchange(loss_logged_, true)) return;
  const bool in_time = why == core::Loss::expired;
  const char* const consequence =
      config_.lock.on_lost == config::OnLost::warn
          ? "COMMAND keeps running, and other hosts may start it (--on-lost warn)"
      : in_time ? "stopping COMMAND before another client can acquire the lock"
                : "stopping COMMAND";
  log_or_defer(fmt::format("lease lost: {}; {}", loss_text(why, now), consequence));
}

std::string RunLogger::loss_text(core::Loss why, TimePoint now) const {
  const std::string reasons = reasons_.of_renewal(now);
  const std::string details = reasons.empty() ? "" : " (" + reasons + ")";
  switch (why) {
    case core::Loss::expired:
      if (suspended_) return "it expired while COMMAND was suspended";
      return fmt::format(
          "it could not be renewed in time ({})",
          reasons.empty() ? "redlock-run was suspended or this host is overloaded" : reasons);
    case core::Loss::foreign:
      return fmt::format("another client holds the key '{}' now{}", key_.get(), details);
    case core::Loss::gone:
      return fmt::format("the key '{}' was deleted, or the server restarted without it{}",
                         key_.get(), details);
  }
  RR_UNREACHABLE();
}

void RunLogger::log_or_defer(std::string text) {
  if (is_full_screen()) {
    deferred_error_ = std::move(text);
  } else {
    log_.error(text);
  }
}

void RunLogger::log_released(const core::Released& released, TimePoint now) {
  if (!released.recorded) log_unrecorded();
  if (loss_logged_) return;
  if (released.free && granted_) log_server_warnings(now, true);
  if (released.loss) {
    log_.error(fmt::format("the lock was lost before COMMAND ended: {}{}",
                           released.loss == core::Loss::foreign
                               ? fmt::format("another client holds the key '{}' now", key_.get())
                               : fmt::format("the key '{}' was deleted, or the server restarted "
                                             "without it",
                                             key_.get()),
                           retention_ > Duration() ? "; the lock is not retained" : ""));
  } else if (!released.untouched) {
    log_.warning(fmt::format(
        "the key '{}' was missing or held by another client{} at release and was left unchanged",
        key_.get(), servers_.size() > 1 ? " on some servers" : ""));
  } else if (!released.free) {
    // If the lock expires early, other hosts may repeat the job.
    const bool early = retention_ > Duration() && config_.lock.once_per > config_.lock.min_hold;
    log_.error(fmt::format("not released: {}; the lock expires automatically within {}{}",
                           reasons_.of_release(), format_duration(expires_within(now)),
                           early ? " and is not retained for --once-per" : ""));
  } else if (!config_.lock.outer_lease) {
    log_.info(retention_ > Duration()
                  ? fmt::format("done; the lock is retained for {}", format_duration(retention_))
                  : "released");
  }
}

void RunLogger::log_server_warnings(TimePoint now, bool last) {
  for (const std::string& line : server_warnings_.due(now, last)) log_.warning(line);
}

}  // namespace redlock::report
