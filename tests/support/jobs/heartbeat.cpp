#include "support/jobs/heartbeat.h"

#include <signal.h>

#include <ctime>

#include "support/jobs/job_log.h"

namespace redlock::test {
namespace {

constexpr long kHeartbeatIntervalMs = 5;

}  // namespace

long now_ms() {
  timespec now{};
  ::clock_gettime(CLOCK_BOOTTIME, &now);
  return now.tv_sec * 1'000 + now.tv_nsec / 1'000'000;
}

void sleep_one_interval() {
  const timespec span{0, kHeartbeatIntervalMs * 1'000'000};
  ::nanosleep(&span, nullptr);
}

void heartbeat_while(const char* log, const char* run, const std::function<bool()>& keep_running,
                     bool busy) {
  const long end = now_ms() + kMaxLifetimeMs;
  long next = 0;
  while (keep_running() && now_ms() < end) {
    if (now_ms() >= next) {
      append_job_record(log, "beat", run);
      next = now_ms() + kHeartbeatIntervalMs;
    }
    if (!busy) sleep_one_interval();
  }
}

void set_signal_handler(int number, void (*handler)(int)) {
  struct sigaction action{};
  action.sa_handler = handler;
  action.sa_flags = SA_RESTART;
  ::sigaction(number, &action, nullptr);
}

}  // namespace redlock::test
