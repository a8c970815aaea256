#include "os/signals.h"

#include <fmt/format.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>

#include "base/assert.h"
#include "base/text.h"

namespace redlock::os {
namespace {

constexpr int kProgramErrorSignals[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS, SIGABRT};
/// This signal is blocked but never read, because only this process's own writes cause it.
constexpr int kUnreadSignal = SIGXFSZ;

void set_disposition(int signal, void (*handler)(int)) {
  struct sigaction action{};
  action.sa_handler = handler;
  ::sigaction(signal, &action, nullptr);
}

/// Creates a signalfd for the signals blocked by block_signals(), except SIGXFSZ. On failure,
/// returns an invalid descriptor and sets errno.
UniqueFd watch_blocked_signals() {
  sigset_t read;
  ::sigfillset(&read);
  for (const int signal : kProgramErrorSignals) ::sigdelset(&read, signal);
  ::sigdelset(&read, kUnreadSignal);
  return UniqueFd(::signalfd(-1, &read, SFD_CLOEXEC | SFD_NONBLOCK));
}

/// Parses RTMIN, RTMIN+3, RTMAX-3 or RTMAX.
std::optional<int> real_time_signal(std::string_view name) {
  const bool from_min = name.starts_with("RTMIN");
  if (!from_min && !name.starts_with("RTMAX")) return std::nullopt;
  const int base = from_min ? SIGRTMIN : SIGRTMAX;
  name.remove_prefix(5);
  if (name.empty()) return base;
  if (name.front() != (from_min ? '+' : '-')) return std::nullopt;
  const auto distance = parse_integer<int>(name.substr(1));
  if (!distance || *distance < 0 || *distance > SIGRTMAX - SIGRTMIN) return std::nullopt;
  return from_min ? base + *distance : base - *distance;
}

}  // namespace

bool is_ignored(int signal) {
  struct sigaction action{};
  return ::sigaction(signal, nullptr, &action) == 0 && action.sa_handler == SIG_IGN;
}

std::uint64_t pending_signals() {
  sigset_t pending;
  std::uint64_t bits = 0;
  if (::sigpending(&pending) != 0) return bits;
  for (int signal = 1; signal < SIGRTMIN; ++signal) {
    if (::sigismember(&pending, signal) == 1) bits |= std::uint64_t{1} << signal;
  }
  return bits;
}

InheritedSignals block_signals() {
  InheritedSignals inherited;
  sigset_t blocked;
  ::sigfillset(&blocked);
  for (const int signal : kProgramErrorSignals) ::sigdelset(&blocked, signal);
  RR_ASSERT(::sigprocmask(SIG_SETMASK, &blocked, &inherited.mask) == 0);
  inherited.sigchld_ignored = is_ignored(SIGCHLD);
  if (inherited.sigchld_ignored) set_disposition(SIGCHLD, SIG_DFL);
  return inherited;
}

void restore_signals(const InheritedSignals& inherited) {
  if (inherited.sigchld_ignored) set_disposition(SIGCHLD, SIG_IGN);
  ::sigprocmask(SIG_SETMASK, &inherited.mask, nullptr);
}

SignalReader::SignalReader() : fd_(watch_blocked_signals()) {
  if (!fd_) throw std::system_error(errno, std::generic_category(), "signalfd");
}

std::optional<Signal> SignalReader::next() {
  signalfd_siginfo info{};
  // Skip ignored signals, which signalfd also returns while they are blocked.
  do {
    if (::read(fd_.get(), &info, sizeof info) != sizeof info) return std::nullopt;
  } while (is_ignored(static_cast<int>(info.ssi_signo)));
  return Signal{.number = static_cast<int>(info.ssi_signo),
                .from_kernel = info.ssi_code > 0,
                .sender = info.ssi_code > 0 ? 0 : static_cast<pid_t>(info.ssi_pid)};
}

void stop_with_signal(int signal) {
  struct sigaction default_action{};
  struct sigaction previous{};
  default_action.sa_handler = SIG_DFL;
  // Both sigaction() calls fail harmlessly for SIGSTOP, which cannot be ignored or blocked.
  ::sigaction(signal, &default_action, &previous);
  ::raise(signal);
  sigset_t only;
  sigset_t mask;
  ::sigemptyset(&only);
  ::sigaddset(&only, signal);
  // The process stops here: the pending signal is delivered before sigprocmask() returns.
  ::sigprocmask(SIG_UNBLOCK, &only, &mask);
  ::sigprocmask(SIG_SETMASK, &mask, nullptr);
  ::sigaction(signal, &previous, nullptr);
}

void exit_with_signal(int signal) {
  // Prevent a core dump. RLIMIT_CORE = 0 would not, if core_pattern is a pipe.
  ::prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
  set_disposition(signal, SIG_DFL);
  sigset_t only;
  ::sigemptyset(&only);
  ::sigaddset(&only, signal);
  ::raise(signal);
  ::sigprocmask(SIG_UNBLOCK, &only, nullptr);
}

std::optional<int> parse_signal(std::string_view text) {
  if (const auto number = parse_integer<int>(text)) {
    return *number > 0 && *number <= SIGRTMAX ? number : std::nullopt;
  }
  std::string name = ascii_upper(text);
  if (name.starts_with("SIG")) name.erase(0, 3);
  if (name.starts_with("RTM")) return real_time_signal(name);
  for (int signal = 1; signal < SIGRTMIN; ++signal) {
    const char* const known = ::sigabbrev_np(signal);
    if (known != nullptr && name == known) return signal;
  }
  return std::nullopt;
}

std::string signal_name(int signal) {
  if (signal >= SIGRTMIN) return fmt::format("SIGRTMIN+{}", signal - SIGRTMIN);
  const char* const known = ::sigabbrev_np(signal);
  return known != nullptr ? fmt::format("SIG{}", known) : fmt::format("signal {}", signal);
}

}  // namespace redlock::os
