// Forks the keeper, which continues the event loop of a run whose survivors still need the lock.
#include <sys/prctl.h>
#include <unistd.h>

#include <exception>

#include "base/printable.h"
#include "os/descriptors.h"
#include "os/process_title.h"
#include "run/runtime.h"

namespace redlock::run {
namespace {

constexpr char kKeeperName[] = "redlock-keeper";

}  // namespace

/// Call it between two iterations, so that no effect is performed by both processes.
void Runtime::start_keeper() {
  // The survivors may have exited within the same iteration.
  const bool is_needed = run_.supervision().state() == core::Supervision::State::keeping;
  const pid_t keeper = is_needed ? ::fork() : -1;
  if (keeper == 0) run_as_keeper();

  // Without a keeper, this process holds the lock to the end.
  logger_->lease().on_keeper(keeper > 0 ? keeper : pid_, guard_->survivors());
  if (keeper < 0) return;

  loop_.unwatch(guard_->fd());
  guard_.reset();
  feed(core::KeeperStarted{});
  feed_server_events();
}

/// The keeper inherits the raised priority, because it renews the lease beside the survivors. It
/// has no output, and leaves all reports to the original process.
void Runtime::run_as_keeper() {
  try {
    ::setsid();
    os::detach_stdio(true);
    ::prctl(PR_SET_NAME, kKeeperName);
    os::set_process_title(context_.arguments,
                          kKeeperName + (" " + printable(config_.lock.name.get())));
    service_manager_.disable();

    loop_.reopen_timer();
    for (const auto& client : clients_) client->drop_connection();
    feed_server_events();

    while (!run_.done()) {
      loop_.wait_until(wakeup());
      process_events();
    }
    if (context_.cgroup) context_.cgroup->remove();
  } catch (const std::exception&) {
    ::_exit(1);
  }
  ::_exit(0);
}

}  // namespace redlock::run
