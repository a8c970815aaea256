#include "run/service_manager.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <optional>
#include <variant>

#include "base/printable.h"
#include "base/text.h"

namespace redlock::run {
namespace {

/// The interval of EXTEND_TIMEOUT_USEC messages; each requests at least twice this time.
constexpr Duration kExtendInterval = Duration::seconds(10);

/// Sent if the occurrence is done. Without READY=1, a Type=notify service fails even with status 0.
constexpr const char* kAlreadyDone = "READY=1\nSTATUS=already done";

/// The delay before COMMAND's exit is reported. Most runs finish sooner and need no extension.
constexpr Duration kExitReportDelay = Duration::seconds(1);

/// Whether `pid`, the value of a systemd variable, is unset or names this process. Always true for
/// the init of a pid namespace, which may be given its pid in the outer namespace.
bool applies_to_self(const char* pid) {
  return pid == nullptr || parse_integer<pid_t>(pid) == ::getpid() || ::getpid() == 1;
}

/// NOTIFY_SOCKET, or nullptr if this run must not notify. By default only a unit's main process
/// does, because a notification affects the whole unit.
const char* socket_of(const config::TreeConfig& tree, config::GetEnv get_env) {
  const bool is_main =
      applies_to_self(get_env("SYSTEMD_EXEC_PID")) && applies_to_self(get_env("MAINPID"));
  if (tree.notify != config::Notify::self || !(is_main || tree.notify_given)) return nullptr;
  return get_env("NOTIFY_SOCKET");
}

/// The timeout of systemd's watchdog; zero if none is enabled for this process.
Duration watchdog_of(config::GetEnv get_env) {
  const char* const usec = get_env("WATCHDOG_USEC");
  if (usec == nullptr || !applies_to_self(get_env("WATCHDOG_PID"))) return Duration();
  const std::int64_t span = std::strtoll(usec, nullptr, 10);
  if (span <= 0) return Duration();

  // Use a minimum, because more frequent keep-alive messages would crowd out other work.
  constexpr std::int64_t kMinTimeoutUs = 20'000;
  constexpr std::int64_t kMaxTimeoutUs = 1'000'000LL * 3600 * 24 * 365;
  return Duration::microseconds(std::clamp<std::int64_t>(span, kMinTimeoutUs, kMaxTimeoutUs));
}

}  // namespace

NotifySocket::NotifySocket(const char* address) {
  if (address == nullptr || (address[0] != '/' && address[0] != '@') || address[1] == '\0') return;
  const std::size_t size = std::strlen(address);
  if (size >= sizeof address_.sun_path) return;

  address_.sun_family = AF_UNIX;
  std::memcpy(address_.sun_path, address, size);
  // An abstract address starts with a NUL byte and is not NUL-terminated.
  if (address[0] == '@') address_.sun_path[0] = '\0';
  length_ = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + size);
  socket_.reset(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0));
}

void NotifySocket::send(std::string_view text) const {
  if (!socket_) return;
  static_cast<void>(::sendto(socket_.get(), text.data(), text.size(), MSG_DONTWAIT | MSG_NOSIGNAL,
                             reinterpret_cast<const sockaddr*>(&address_), length_));
}

void notify_already_done(const config::TreeConfig& tree, config::GetEnv get_env) {
  NotifySocket(socket_of(tree, get_env)).send(kAlreadyDone);
}

ServiceManager::ServiceManager(const config::Config& config, const core::Run& run,
                               config::GetEnv get_env)
    : run_(run),
      socket_(socket_of(config.tree, get_env)),
      name_(printable(config.lock.name.get())),
      stop_time_(config.lock.timing.kill_after + config.lock.timing.kill_margin),
      waits_(
          !std::max({config.lock.limits.lock, config.lock.limits.outage, config.lock.limits.expiry})
               .is_none()),
      outlives_lease_(config.lock.on_lost == config::OnLost::warn),
      watchdog_(socket_.exists() ? watchdog_of(get_env) : Duration()) {}

void ServiceManager::on_input(const core::RunInput& input, TimePoint now) {
  if (!socket_.exists()) return;
  if (std::holds_alternative<core::Begin>(input)) {
    if (watchdog_ > Duration()) watchdog_at_ = now + watchdog_ / 2;
    if (waits_) extend_timeout_at_ = now;
  } else if (std::holds_alternative<core::Started>(input)) {
    ready_ = true;
    extend_timeout_at_ = TimePoint::never();
    socket_.send(fmt::format("READY=1\nSTATUS={} the lock {}, COMMAND is running",
                             unlocked_ ? "could not acquire" : "holding", name_));
  } else if (std::holds_alternative<core::CommandEnded>(input)) {
    report_exit_at_ = now + kExitReportDelay;
  } else if (std::holds_alternative<core::MaxRunReached>(input)) {
    send_stopping("--max-run exceeded, stopping COMMAND", now);
  } else if (std::holds_alternative<core::StopDeadlineReached>(input) ||
             std::holds_alternative<core::GuardDied>(input)) {
    send_stopping("lease lost, stopping COMMAND", now);
  }
}

void ServiceManager::on_effect(const core::RunEffect& effect, TimePoint now) {
  if (!socket_.exists()) return;
  if (std::holds_alternative<core::Lost>(effect)) {
    if (!ready_) return;
    if (outlives_lease_)
      return socket_.send(fmt::format("STATUS=lost the lock {}, COMMAND is still running", name_));
    send_stopping("lease lost, stopping COMMAND", now);
  } else if (const auto* gave_up = std::get_if<core::GaveUp>(&effect)) {
    extend_timeout_at_ = TimePoint::never();
    if (gave_up->why == core::Refusal::already_done) return socket_.send(kAlreadyDone);
    unlocked_ = true;
    socket_.send(fmt::format("STATUS=could not acquire the lock {}", name_));
  }
}

void ServiceManager::extend_timeout_once(const std::string& fields) const {
  const Duration span = std::max(kExtendInterval * 2, stop_time_ + kExtendInterval);
  socket_.send(fmt::format("{}EXTEND_TIMEOUT_USEC={}", fields, span.ns() / 1000));
}

void ServiceManager::extend_timeout_repeatedly(const std::string& fields, TimePoint now) {
  extend_timeout_at_ = now + kExtendInterval;
  extend_timeout_once(fields);
}

void ServiceManager::send_stopping(const std::string& status, TimePoint now) {
  if (stopping_) return;
  stopping_ = true;
  extend_timeout_repeatedly("STOPPING=1\nSTATUS=" + status + "\n", now);
}

void ServiceManager::tick(TimePoint now) {
  // One extension leaves time to stop leftover processes and release the lock. Repeating it would
  // disable the unit's timeouts for as long as a leftover process runs.
  if (report_exit_at_ <= now) {
    report_exit_at_ = TimePoint::never();
    if (!stopping_) extend_timeout_once("STATUS=COMMAND has ended\n");
  }

  if (extend_timeout_at_ <= now) {
    std::string fields;
    if (!ready_) {
      fields = fmt::format("STATUS=waiting for the lock {}", name_);
      const std::optional<core::ServerReport>& held = run_.lease().last_held();
      if (held && held->may_be_held(now)) {
        const core::LockValue& value = held->holder.value;
        if (value.is_written_by_run())
          fields += fmt::format(", held by {} (pid {})", value.origin.host, value.origin.pid);
        if (held->holder.is_pause) fields += ", which is paused";
      }
      fields += '\n';
    }
    extend_timeout_repeatedly(fields, now);
  }

  // Send the keep-alive up to a quarter of the timeout early, to share a wakeup with other events.
  if (!watchdog_at_.is_never() && watchdog_at_ - watchdog_ / 4 <= now) {
    watchdog_at_ = now + watchdog_ / 2;
    socket_.send("WATCHDOG=1");
  }
}

TimePoint ServiceManager::wakeup() const {
  return std::min({extend_timeout_at_, watchdog_at_, report_exit_at_});
}

}  // namespace redlock::run
