#include "os/terminal.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <string>

#include "base/text.h"
#include "base/unique_fd.h"
#include "os/procfs.h"

namespace redlock::os {
namespace {

UniqueFd open_terminal() {
  return UniqueFd(::open("/dev/tty", O_RDWR | O_NOCTTY | O_CLOEXEC));
}

/// Whether the process group has no members. False for 0, a group in another PID namespace.
bool is_dead_group(pid_t group) {
  return group > 1 && ::kill(-group, 0) != 0 && errno == ESRCH;
}

/// Whether another process in this session will use the terminal after this one exits: the session
/// leader, if it is in the same process group, or an ancestor shell.
bool terminal_still_needed() {
  const pid_t group = ::getpgrp();
  const pid_t session = ::getsid(0);
  if (group == session) return true;
  pid_t ancestor = ::getppid();
  while (ancestor > 1 && ::getpgid(ancestor) == group) ancestor = process_stat(ancestor).parent;
  return ancestor > 0 && ::getsid(ancestor) == session;
}

/// Whether another process of the pipeline, such as a pager, is alive. Ancestors do not count.
bool has_siblings() {
  const pid_t self = ::getpid();
  const pid_t group = ::getpgrp();
  bool found = false;
  for_each_process([&](pid_t pid) {
    if (found || pid == self || ::getpgid(pid) != group || descends_from(self, pid)) return;
    found = process_stat(pid).alive();
  });
  return found;
}

/// The terminal modes, if this process is in the foreground. Ignores non-canonical and no-echo
/// modes: a pager in the same pipeline may have set them and will restore the originals itself.
std::optional<termios> modes_of(const UniqueFd& terminal) {
  termios modes{};
  if (!is_foreground(terminal.get()) || ::tcgetattr(terminal.get(), &modes) != 0)
    return std::nullopt;
  if ((modes.c_lflag & ICANON) == 0 || (modes.c_lflag & ECHO) == 0) return std::nullopt;
  return modes;
}

}  // namespace

bool is_dumb_terminal() {
  const std::string type = or_empty(std::getenv("TERM"));
  return type.empty() || type == "dumb";
}

std::optional<std::size_t> terminal_columns(int fd) {
  constexpr std::size_t kDefaultColumns = 80;
  if (::isatty(fd) != 1) return std::nullopt;

  winsize size{};
  if (::ioctl(fd, TIOCGWINSZ, &size) != 0 || size.ws_col == 0) return kDefaultColumns;
  return size.ws_col;
}

bool is_foreground(int fd) {
  return ::tcgetpgrp(fd) == ::getpgrp();
}

Terminal::Terminal(bool in_background) : in_background_(in_background) {
  if (const UniqueFd terminal = open_terminal()) {
    exists_ = true;
    if (!in_background_) modes_ = modes_of(terminal);
  }
}

void Terminal::before_suspension(pid_t guard) {
  if (!exists_) return;
  const UniqueFd terminal = open_terminal();
  const pid_t group = terminal ? ::tcgetpgrp(terminal.get()) : 0;
  const bool is_in_tree = group > 1 && descends_from(group, guard);
  foreground_ = is_in_tree ? group : 0;
}

void Terminal::after_suspension() {
  if (!exists_) return;
  const UniqueFd terminal = open_terminal();
  if (!terminal || !is_foreground(terminal.get())) return;

  if (!modes_ && !in_background_) modes_ = modes_of(terminal);
  if (foreground_ > 1 && !is_dead_group(foreground_)) ::tcsetpgrp(terminal.get(), foreground_);
}

void Terminal::restore() const {
  if (!exists_) return;
  const UniqueFd terminal = open_terminal();
  if (!terminal) return;

  if (is_dead_group(::tcgetpgrp(terminal.get())) && terminal_still_needed()) {
    ::tcsetpgrp(terminal.get(), ::getpgrp());
  }
  if (modes_ && is_foreground(terminal.get()) && !has_siblings() && waits_for_child(::getppid())) {
    ::tcsetattr(terminal.get(), TCSANOW, &*modes_);
  }
}

}  // namespace redlock::os
