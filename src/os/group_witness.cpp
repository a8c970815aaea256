#include "os/group_witness.h"

#include <poll.h>
#include <sys/prctl.h>

#include "os/descriptors.h"
#include "os/process_title.h"
#include "os/procfs.h"

namespace redlock::os {
namespace {

/// It differs from the name of the parent, so that pkill(1) does not signal both.
constexpr char kWitnessName[] = "redlock-group";

void wait_for_parent(int pipe, std::span<char> arguments) {
  ::prctl(PR_SET_NAME, kWitnessName);
  set_process_title(arguments, kWitnessName);
  close_all_except({&pipe, 1});
  detach_stdio(true);
  detach_cwd();

  // POLLERR is reported once the read end is closed.
  pollfd closed{pipe, 0, 0};
  while (::poll(&closed, 1, -1) < 0) continue;
}

}  // namespace

GroupWitness::GroupWitness(std::span<char> arguments)
    : child_(PipedChild::start([arguments](int pipe) { wait_for_parent(pipe, arguments); })) {}

GroupWitness::~GroupWitness() {
  if (!child_) return;
  child_->kill();
  child_->wait();
}

bool GroupWitness::has_received(int signal) const {
  return child_ && (pending_signals_of(child_->pid).value_or(0) >> signal & 1U) != 0;
}

}  // namespace redlock::os
