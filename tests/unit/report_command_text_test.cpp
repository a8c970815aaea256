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
    CHECK(contains(lock_name_warning(LockName(name)), "is NAME missing"));
  }
  CHECK(contains(lock_name_warning(LockName("redis://prod")), "is -r missing"));
  for (const char* const name : {"nightly", "shell", "/srv/report", ""}) {
    CHECK(lock_name_warning(LockName(name)).empty());
  }
}

TEST_CASE("an exec error suggests that NAME is missing if NAME is a program") {
  const std::string forgotten = exec_error_text("/data", EACCES, LockName("/bin/ls"));
  CHECK(contains(forgotten, "cannot run '/data': Permission denied; is NAME missing?"));
  CHECK(contains(exec_error_text("-a", ENOENT, LockName("ls")), "is NAME missing?"));
  CHECK(!contains(exec_error_text("/data", EACCES, LockName("nightly")), "NAME"));
}

}  // namespace
}  // namespace redlock::report

TEST_SUITE_END();
