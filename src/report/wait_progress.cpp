#include "report/wait_progress.h"

#include <unistd.h>

#include <cstdlib>

#include "base/text.h"
#include "os/terminal.h"

namespace redlock::report {
namespace {

constexpr Duration kWaitLogInterval = Duration::seconds(30);
constexpr Duration kStatusInterval = Duration::seconds(1);

bool is_ci_environment() {
  const std::string value = or_empty(std::getenv("CI"));
  return !value.empty() && value != "0" && value != "false";
}

}  // namespace

WaitProgress::WaitProgress(const config::Config& config, Log& log)
    : log_(log),
      waits_for_lock_(config.lock.wait > Duration()),
      in_ci_(is_ci_environment()),
      // CI gets no status line, because its log needs complete lines even with a pseudo-terminal.
      has_status_line_(waits_for_lock_ && !config.output.json && !in_ci_ &&
                       !os::is_dumb_terminal() && ::isatty(STDERR_FILENO) == 1) {}

void WaitProgress::start(TimePoint now) {
  // Progress is shown with -w, and otherwise only to a person at a terminal.
  if (!waits_for_lock_ && ::isatty(STDERR_FILENO) != 1) return;

  // Log the first line after 1 s in CI, and without -w (which shows progress only on a terminal).
  // Otherwise wait 30 s, or cron would mail every short wait. A status line is updated every 1 s.
  const bool early = in_ci_ || !waits_for_lock_;
  const Duration delay = (has_status_line_ || early) ? kStatusInterval : kWaitLogInterval;
  due_at_ = now + delay;
}

void WaitProgress::show(const std::string& text, TimePoint now) {
  due_at_ = now + (has_status_line_ ? kStatusInterval : kWaitLogInterval);
  if (!log_.is_enabled(LogLevel::warning)) return;
  if (!has_status_line_) {
    log_.warning(text);
  } else if (os::is_foreground(STDERR_FILENO)) {
    log_.show_status(text);
  }
}

}  // namespace redlock::report
