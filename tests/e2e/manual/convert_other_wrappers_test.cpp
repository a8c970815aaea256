// Runs the documented replacements for other lock wrappers.
#include <doctest/doctest.h>

#include <memory>
#include <regex>
#include <string>

#include "support/manual/document.h"
#include "support/manual/sandbox.h"
#include "support/program/lock_run.h"
#include "support/runner/requirements.h"

namespace redlock::test {
namespace {

/// Holds a lock with the command prefix `wrapper` until release() is called. `name` must be unique.
class WrapperLockHolder {
 public:
  WrapperLockHolder(const Sandbox& sandbox, const std::string& wrapper, const std::string& name)
      : sandbox_(sandbox), go_("/srv/" + name + ".go") {
    const std::string in = "/srv/" + name + ".in";
    run_ = std::make_unique<Run>(sandbox
                                     .shell(wrapper + " sh -c 'echo > " + in + "; while [ ! -e " +
                                            go_ + " ]; do sleep 0.01; done'")

                                     .start());
    REQUIRE(wait_until([&] { return !sandbox.read(in).empty(); }));
  }
  void release() {
    sandbox_.write(go_, "");
    CHECK_EXIT(run_->wait(), exit_with(0));
  }

 private:
  const Sandbox& sandbox_;
  std::string go_;
  std::unique_ptr<Run> run_;
};

void check_same_status_and_output(const ProcessResult& before, const ProcessResult& now) {
  INFO("stderr: ", now.err);
  CHECK(now.termination == before.termination);
  CHECK(now.out == before.out);
}

TEST_CASE("flock equivalents match its status and output for a free, held and released lock") {
  SKIP_UNLESS(is_privileged());
  Sandbox sandbox(kGroupMember);
  sandbox.write("/usr/local/bin/report", "#!/bin/sh\necho \"in $PWD\"\nexit 3\n", 0755);
  int compared = 0;
  const std::regex row(R"(\| `(flock.*)` \| `(.*)` \|)");
  for (const std::string& line : lines_of(source_text(kConvertPage))) {
    std::smatch cells;
    if (!std::regex_match(line, cells, row)) continue;
    CAPTURE(line);
    ++compared;

    const std::string original = cells.str(1) + " /run/lock/report -c 'cd / && report'";
    const Launch before = sandbox.shell(original);
    const Launch now = sandbox.shell("redlock-run " + cells.str(2) + " report -c 'cd / && report'");
    const ProcessResult free = before.run();
    CHECK(free.termination == exit_with(3));
    check_same_status_and_output(free, now.run());

    const std::string number = std::to_string(compared);
    WrapperLockHolder old_holder(sandbox, "flock /run/lock/report", "flock" + number);
    WrapperLockHolder new_holder(sandbox, "redlock-run report --", "redlock" + number);
    Run old_run = before.start();
    Run new_run = now.start();
    const bool blocks = !contains(original, " -n ") && !contains(original, " -w ");
    if (blocks) {
      CHECK(holds_for(milliseconds(300), [&] { return !old_run.ended() && !new_run.ended(); }));
    } else {
      check_same_status_and_output(old_run.wait(), new_run.wait());
    }
    old_holder.release();
    new_holder.release();
    check_same_status_and_output(old_run.wait(), new_run.wait());
  }
  CHECK(compared == 5);
}

TEST_CASE("cronlock and consul equivalents run, and keep the lock for the documented time") {
  SKIP_UNLESS(is_privileged());
  Sandbox sandbox(root_and_group_member());
  sandbox.install_stub("/usr/local/bin/report");
  std::string expected;
  for (const auto& [original, equivalent] : replacements()) {
    CAPTURE(equivalent);
    const Launch line = sandbox.shell(equivalent);
    allow_repeats(lines_of(expected).size());
    CHECK_EXIT(line.run(), exit_with(0));
    CHECK(sandbox.ran() == (expected += "report: report\n"));
    if (!contains(original, "cronlock")) continue;
    CHECK(sandbox.server().pttl("lock:report") > 30'000);
    const ProcessResult held = line.run();
    CHECK(held.termination == exit_with(200));
    CHECK(held.err == "");
    sandbox.server().del("lock:report");
  }
}

}  // namespace
}  // namespace redlock::test
