// Kills leftover processes after each end-to-end test. The test runner is a subreaper, so all
// orphans become its children.
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>

#include "support/processes/process.h"
#include "support/runner/listener.h"

namespace redlock::test {
namespace {

struct OrphanReaper : Listener {
  explicit OrphanReaper(const doctest::ContextOptions&) {}
  void test_run_start() override {
    ::prctl(PR_SET_CHILD_SUBREAPER, 1);
    ::signal(SIGPIPE, SIG_IGN);  // a broken pipe must not terminate the test runner
  }
  void test_case_end(const doctest::CurrentTestCaseStats&) override {
    // kill_orphans() reads all of /proc, which is slow, and needless if no child is left.
    pid_t reaped = 0;
    while ((reaped = ::waitpid(-1, nullptr, WNOHANG | __WALL)) > 0) continue;
    if (reaped == 0) kill_orphans();
  }
};

REGISTER_LISTENER("orphan_reaper", 1, OrphanReaper);

}  // namespace
}  // namespace redlock::test
