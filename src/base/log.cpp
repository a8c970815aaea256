#include "base/log.h"

#include <fmt/format.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstddef>
#include <cstdlib>
#include <ctime>
#include <utility>

#include "base/json.h"
#include "base/secrets.h"
#include "base/unicode.h"
#include "base/wall_time.h"

namespace redlock {
namespace {

// The longest log line. It is PIPE_BUF, which a writable pipe accepts without blocking.
constexpr std::size_t kMaxLineBytes = 4096;

constexpr std::size_t kMaxKeptErrors = 100;
/// How long the exit waits for stderr, whose reader may start only after the exit, or never.
constexpr std::chrono::seconds kFlushTimeout(10);

constexpr std::string_view kClearLine = "\r\x1b[K";

bool is_journal(int fd) {
  const char* const stream = std::getenv("JOURNAL_STREAM");
  struct stat file{};
  if (stream == nullptr || ::fstat(fd, &file) != 0) return false;
  return stream == fmt::format("{}:{}", file.st_dev, file.st_ino);
}

/// Whether a write to stderr would succeed or fail without blocking. Polls instead of setting
/// O_NONBLOCK, because COMMAND shares the open file description.
bool wait_for_stderr(std::chrono::milliseconds timeout) {
  pollfd target{STDERR_FILENO, POLLOUT, 0};
  return ::poll(&target, 1, static_cast<int>(timeout.count())) == 1;
}

/// Writes `line` unless that would block. On failure, errno is EAGAIN if stderr is only full.
bool try_write(std::string_view line) {
  if (wait_for_stderr({})) return ::write(STDERR_FILENO, line.data(), line.size()) >= 0;
  errno = EAGAIN;
  return false;
}

/// Replaces line breaks and control characters, so that untrusted text cannot control the terminal.
std::string sanitize(std::string_view text) {
  return replace_characters(text, &Character::is_unprintable, [](Character character) {
    return std::string(character.bytes == "\n" || character.bytes == "\r" ? " " : "?");
  });
}

}  // namespace

Log::Log(std::string_view prefix, LogLevel max_level)
    : prefix_(mask_secrets(prefix)), max_level_(max_level), to_journal_(is_journal(STDERR_FILENO)) {
  prefix_ += ": ";
  if (to_journal_) prefix_.erase(0, prefix_.find(": ") + 2);
}

// NOLINTNEXTLINE(bugprone-exception-escape): json_string() replaces invalid UTF-8
Log::~Log() {
  using Clock = std::chrono::steady_clock;
  const Clock::time_point deadline = Clock::now() + kFlushTimeout;
  while (!kept_errors_.empty()) {
    if (write_backlog() || errno != EAGAIN) return;
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline - Clock::now());
    if (left.count() <= 0) return;
    wait_for_stderr(left);
  }
}

void Log::enable_json(const std::string& name, const std::string& occurrence) {
  name_ = mask_secrets(name);
  occurrence_ = mask_secrets(occurrence);
}

/// Formats a log line as a JSON object. Halves `text` until the object fits kMaxLineBytes.
std::string Log::format_json(LogLevel level, std::string_view text) const {
  static constexpr const char* kLevels[] = {"error", "warning", "info", "debug"};
  const std::string time = utc_time(from_unix(std::time(nullptr)));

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

std::string Log::format_line(LogLevel level, std::string_view text) const {
  static constexpr const char* kSyslogPriorities[] = {"<3>", "<4>", "<6>", "<7>"};
  std::string line = to_journal_ ? kSyslogPriorities[static_cast<std::size_t>(level)] : "";
  const std::string masked = mask_secrets(text);
  line += sanitize(name_ ? format_json(level, masked) : prefix_ + masked);

  const std::size_t room = kMaxLineBytes - 1 - (status_shown_ ? kClearLine.size() : 0);
  line.resize(std::min(line.size(), room));
  return line + '\n';
}

bool Log::write_backlog() {
  while (!kept_errors_.empty() && try_write(kept_errors_.front())) kept_errors_.pop_front();
  if (!kept_errors_.empty()) return false;
  if (dropped_ == 0) return true;

  const std::string warning =
      fmt::format("{} earlier lines were dropped: stderr was not being read", dropped_);
  if (try_write(format_line(LogLevel::warning, warning))) dropped_ = 0;
  return dropped_ == 0;
}

void Log::write(LogLevel level, std::string_view text) {
  if (!is_enabled(level)) return;
  const int saved_errno = errno;

  std::string line = format_line(level, text);
  if (status_shown_) line.insert(0, kClearLine);
  status_shown_ = false;

  const bool is_written = write_backlog() && try_write(line);
  if (!is_written) {
    if (level == LogLevel::error) {
      kept_errors_.push_back(std::move(line));
    } else {
      ++dropped_;
    }
  }

  // The oldest error is dropped, because the latest ones explain how the run has ended.
  if (kept_errors_.size() > kMaxKeptErrors) {
    kept_errors_.pop_front();
    ++dropped_;
  }

  errno = saved_errno;
}

void Log::show_status(std::string_view text) {
  if (name_ || (text.empty() && !status_shown_)) return;

  winsize window{};
  const bool known = ::ioctl(STDERR_FILENO, TIOCGWINSZ, &window) == 0 && window.ws_col > 1;

  std::string line(kClearLine);
  if (!text.empty()) {
    std::string shown = sanitize(prefix_ + mask_secrets(text));
    const std::size_t width = known ? window.ws_col - 1U : 79U;
    if (shown.size() > width) {
      // Truncate at a comma if possible, so that no value is shown partially.
      const std::size_t comma = shown.rfind(", ", width);
      shown.resize(comma == std::string::npos ? width : comma);
    }
    line += shown;
  }

  if (try_write(line)) status_shown_ = !text.empty();
}

}  // namespace redlock
