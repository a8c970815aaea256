// The status line of a listing that takes more than a second.
#pragma once

#include <cstddef>
#include <string_view>

#include "base/log.h"
#include "base/time.h"

namespace redlock::inspect {

/// Writes only in the foreground of a terminal, and not with -q. The destructor clears the line.
class Progress {
 public:
  explicit Progress(Log& log);
  Progress(const Progress&) = delete;
  Progress& operator=(const Progress&) = delete;
  ~Progress() { log_.show_status({}); }

  void add_scanned(std::size_t keys);
  void set_read(std::size_t names, std::size_t total);

 private:
  void show(std::string_view text);

  Log& log_;
  TimePoint next_update_;
  std::size_t scanned_ = 0;
};

}  // namespace redlock::inspect
