#include "report/command_text.h"

#include <doctest/doctest.h>

#include <cerrno>

#include "support/text.h"

TEST_SUITE_BEGIN("report.command_text");

namespace redlock::report {
namespace {

using test::contains;

TEST_CASE("only a NAME that is an interpreter, a wrapper or a URL causes a warning") {
  for (const char* const name : {"sh", "/bin/sh", "python3", "sudo"}) {
    CHECK(contains(advice_on_name(LockName(name)), "is NAME missing"));
  }
  CHECK(contains(advice_on_name(LockName("redis://prod")), "is -r missing"));
  for (const char* const name : {"nightly", "shell", "/srv/report", ""}) {
    CHECK(advice_on_name(LockName(name)).empty());
  }
}

TEST_CASE("an exec error suggests that NAME is missing if NAME is a program") {
  const std::string forgotten = cannot_run("/data", EACCES, LockName("/bin/ls"));
  CHECK(contains(forgotten, "cannot run '/data': Permission denied; is NAME missing?"));
  CHECK(contains(cannot_run("-a", ENOENT, LockName("ls")), "is NAME missing?"));
  CHECK(!contains(cannot_run("/data", EACCES, LockName("nightly")), "NAME"));
}

}  // namespace
}  // namespace redlock::report

TEST_SUITE_END();
