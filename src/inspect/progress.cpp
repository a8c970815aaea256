#include "inspect/progress.h"

#include <fmt/format.h>
#include <unistd.h>

#include <cstdlib>

#include "os/clock.h"

namespace redlock::inspect {

Progress::Progress(Log& log) : log_(log), next_update_(os::boot_now() + Duration::seconds(1)) {
  const char* const type = std::getenv("TERM");
  const bool dumb = type == nullptr || *type == '\0' || std::string_view(type) == "dumb";
  if (dumb || !log.is_enabled(LogLevel::warning)) next_update_ = TimePoint::never();
}

void Progress::add_scanned(std::size_t keys) {
  scanned_ += keys;
  show(fmt::format("scanning: about {} keys so far", scanned_ / 1000 * 1000));
}

void Progress::set_read(std::size_t names, std::size_t total) {
  show(fmt::format("reading: {} of {} names", names, total));
}

void Progress::show(std::string_view text) {
  const TimePoint now = os::boot_now();
  if (now < next_update_) return;
  next_update_ = now + Duration::milliseconds(200);
  if (::tcgetpgrp(STDERR_FILENO) == ::getpgrp()) log_.show_status(text);
}

}  // namespace redlock::inspect
