#include "base/log.h"

#include <fmt/format.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstdlib>
#include <ctime>
#include <utility>

#include "base/json.h"
#include "base/printable.h"

namespace redlock {
namespace {

// PIPE_BUF: a writable pipe accepts this many bytes without blocking.
constexpr std::size_t kMaxLineBytes = 4096;

constexpr std::string_view kClearLine = "\r\x1b[K";

bool is_journal(int fd) {
  const char* const stream = std::getenv("JOURNAL_STREAM");
  struct stat file{};
  if (stream == nullptr || ::fstat(fd, &file) != 0) return false;
  return stream == fmt::format("{}:{}", file.st_dev, file.st_ino);
}

/// The syslog(3) priority, as a digit.
char priority_of(LogLevel level) {
  constexpr std::string_view kPriorities = "3467";
  return kPriorities[static_cast<std::size_t>(level)];
}

/// Polls instead of setting O_NONBLOCK, because COMMAND shares the open file description.
bool try_write(std::string_view line) {
  pollfd target{STDERR_FILENO, POLLOUT, 0};
  if (::poll(&target, 1, 0) != 1 || (target.revents & POLLOUT) == 0) return false;
  return ::write(STDERR_FILENO, line.data(), line.size()) >= 0;
}

/// Replaces line breaks and control characters, so that untrusted text cannot control the terminal.
std::string sanitize(std::string_view text) {
  std::string line;
  while (!text.empty()) {
    const Utf8Character character = first_character(text);
    if (text.front() == '\n' || text.front() == '\r') {
      line += ' ';
    } else if (character.bytes == 0 || is_control(character.code_point)) {
      line += '?';
    } else {
      line += text.substr(0, character.bytes);
    }
    text.remove_prefix(std::max<std::size_t>(character.bytes, 1));
  }
  return line;
}

}  // namespace

Log::Log(std::string prefix, LogLevel max_level)
    : prefix_(std::move(prefix)), max_level_(max_level), to_journal_(is_journal(STDERR_FILENO)) {
  prefix_ += ": ";
  if (to_journal_) prefix_.erase(0, prefix_.find(": ") + 2);
}

void Log::enable_json(const std::string& name, const std::string& occurrence) {
  name_ = name;
  occurrence_ = occurrence;
}

/// Truncates `text` until the object, after escaping, fits the line limit.
std::string Log::format_json(LogLevel level, std::string_view text) const {
  static constexpr const char* kLevels[] = {"error", "warning", "info", "debug"};
  char time[32] = "";
  const std::time_t now = std::time(nullptr);
  std::tm parts{};
  if (::gmtime_r(&now, &parts) != nullptr) std::strftime(time, sizeof time, "%FT%TZ", &parts);
  std::string json;
  do {
    JsonObject line;
    line.text("time", time).text("level", kLevels[static_cast<std::size_t>(level)]);
    if (!name_->empty()) line.text("name", std::string_view(*name_).substr(0, 500));
    if (!occurrence_.empty()) line.text("occurrence", occurrence_);
    json = line.text("message", text).done();
    text = text.substr(0, text.size() / 2);
  } while (json.size() + 8 > kMaxLineBytes && !text.empty());
  return json;
}

std::string Log::line_start(LogLevel level) const {
  const std::string priority = to_journal_ ? fmt::format("<{}>", priority_of(level)) : "";
  return name_ ? priority : priority + prefix_;
}

void Log::write(LogLevel level, std::string_view text) {
  if (!is_enabled(level)) return;
  const int saved_errno = errno;
  if (dropped_ > 0) {
    const std::string message =
        std::to_string(dropped_) + " earlier lines were dropped: stderr was not being read";
    const std::string notice = name_ ? format_json(LogLevel::warning, message) : message;
    if (try_write(line_start(LogLevel::warning) + notice + '\n')) dropped_ = 0;
  }
  std::string line;
  if (std::exchange(status_shown_, false)) line = kClearLine;
  line += sanitize(line_start(level) + (name_ ? format_json(level, text) : std::string(text)));
  if (line.size() >= kMaxLineBytes) line.resize(kMaxLineBytes - 1);
  line.push_back('\n');
  if (!try_write(line)) ++dropped_;
  errno = saved_errno;
}

void Log::show_status(std::string_view text) {
  if (name_ || (text.empty() && !status_shown_)) return;
  winsize window{};
  const bool known = ::ioctl(STDERR_FILENO, TIOCGWINSZ, &window) == 0 && window.ws_col > 1;
  std::string line(kClearLine);
  if (!text.empty()) {
    const std::string shown = sanitize(prefix_ + std::string(text));
    const std::size_t width = known ? window.ws_col - 1U : 79U;
    // Truncate at a comma if possible, so that no value is shown partially.
    const std::size_t comma = shown.size() > width ? shown.rfind(", ", width) : shown.size();
    line += shown.substr(0, comma == std::string::npos ? width : comma);
  }
  if (try_write(line)) status_shown_ = !text.empty();
}

}  // namespace redlock
