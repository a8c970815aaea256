#include "run/service_manager.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <optional>
#include <variant>

#include "base/printable.h"
#include "redis/lock_text.h"

namespace redlock::run {
namespace {

/// How often more time is asked for; each time for twice as long.
constexpr Duration kAskEvery = Duration::seconds(10);

std::int64_t us(Duration span) {
  return span.ns() / 1000;
}

/// What is left behind COMMAND is mostly over by then. Of a program that has ended STOPPING is
/// better not said: that of an ExecCondition would end the unit that it is for.
constexpr Duration kWorthAWord = Duration::seconds(1);

/// Whether `pid`, a variable of systemd's, is about this process, or not set. The first of a
/// namespace may be told its pid outside of it.
bool means_us(const char* pid) {
  return pid == nullptr || std::atol(pid) == ::getpid() || ::getpid() == 1;
}

/// What a service starts beside its work does not speak for it.
const char* socket_of(const config::Config& config, config::GetEnv get_env) {
  const bool speaks = config.job.notify_given || means_us(get_env("SYSTEMD_EXEC_PID"));
  return config.job.notify == config::Notify::self && speaks ? get_env("NOTIFY_SOCKET") : nullptr;
}

/// Zero when nobody watches us.
Duration watchdog_of(config::GetEnv get_env) {
  const char* const usec = get_env("WATCHDOG_USEC");
  if (usec == nullptr || !means_us(get_env("WATCHDOG_PID"))) return Duration();
  const std::int64_t span = std::strtoll(usec, nullptr, 10);
  if (span <= 0) return Duration();
  // Nobody can be alive more often than that and do anything else.
  constexpr std::int64_t kLeast = 20'000;
  constexpr std::int64_t kMost = 1'000'000LL * 3600 * 24 * 365;
  return Duration::microseconds(std::clamp<std::int64_t>(span, kLeast, kMost));
}

}  // namespace

ServiceManager::ServiceManager(const config::Config& config, const core::Run& run,
                               config::GetEnv get_env)
    : run_(run),
      socket_(socket_of(config, get_env)),
      name_(printable(config.lock.name.get())),
      stop_time_(config.lock.timing.kill_after + config.lock.timing.kill_margin),
      waits_(config.lock.wait > Duration()),
      outlives_lease_(config.lock.on_lost == config::OnLost::warn),
      watchdog_(socket_.exists() ? watchdog_of(get_env) : Duration()) {}

void ServiceManager::on_input(const core::RunInput& input, TimePoint now) {
  if (!socket_.exists()) return;
  if (std::holds_alternative<core::Begin>(input)) {
    if (watchdog_ > Duration()) alive_at_ = now + watchdog_ / 2;
    if (waits_) more_time_at_ = now;
  } else if (std::holds_alternative<core::Started>(input)) {
    ready_ = true;
    more_time_at_ = TimePoint::never();
    say(fmt::format("READY=1\nSTATUS={} the lock {}, COMMAND runs",
                    unlocked_ ? "did not get" : "holds", name_));
  } else if (std::holds_alternative<core::CommandEnded>(input)) {
    still_stopping_at_ = now + kWorthAWord;
  } else if (std::holds_alternative<core::StopLineCrossed>(input) ||
             std::holds_alternative<core::GuardDied>(input)) {
    say_stopping("lease lost, stopping COMMAND", now);
  }
}

void ServiceManager::on_effect(const core::RunEffect& effect, TimePoint now) {
  if (!socket_.exists()) return;
  if (std::holds_alternative<core::Lost>(effect)) {
    if (!ready_) return;
    if (outlives_lease_) return say(fmt::format("STATUS=lost the lock {}, COMMAND runs on", name_));
    say_stopping("lease lost, stopping COMMAND", now);
  } else if (const auto* stop = std::get_if<core::StopJob>(&effect)) {
    // Otherwise a signal was only passed on, and COMMAND may live on.
    if (stop->signal) say_stopping("--max-run is over, stopping COMMAND", now);
  } else if (std::holds_alternative<core::GaveUp>(effect)) {
    more_time_at_ = TimePoint::never();
    unlocked_ = true;
    say(fmt::format("STATUS=did not get the lock {}", name_));
  }
}

void ServiceManager::ask_for_time(const std::string& words, TimePoint now) {
  more_time_at_ = now + kAskEvery;
  const Duration span = std::max(kAskEvery * 2, stop_time_ + kAskEvery);
  say(fmt::format("{}EXTEND_TIMEOUT_USEC={}", words, us(span)));
}

void ServiceManager::say_stopping(const std::string& status, TimePoint now) {
  if (stopping_) return;
  stopping_ = true;
  ask_for_time("STOPPING=1\nSTATUS=" + status + "\n", now);
}

void ServiceManager::tick(TimePoint now) {
  if (still_stopping_at_ <= now) {
    still_stopping_at_ = TimePoint::never();
    say_stopping("COMMAND has ended", now);
  }
  if (more_time_at_ <= now) {
    std::string words;
    if (!ready_) {
      words = fmt::format("STATUS=waiting for the lock {}", name_);
      const std::optional<core::NodeReport>& held = run_.lease().last_held();
      const auto holder =
          held && held->may_be_held(now) ? redis::parse_holder(held->holder) : std::nullopt;
      if (holder) words += fmt::format(", held by {} (pid {})", holder->host, holder->pid);
      words += '\n';
    }
    ask_for_time(words, now);
  }
  // Half of the half early, so that what wakes us anyway will mostly do.
  if (!alive_at_.is_never() && alive_at_ - watchdog_ / 4 <= now) {
    alive_at_ = now + watchdog_ / 2;
    say("WATCHDOG=1");
  }
}

TimePoint ServiceManager::wakeup() const {
  return std::min({more_time_at_, alive_at_, still_stopping_at_});
}

}  // namespace redlock::run
