#include "report/command_text.h"

#include <doctest/doctest.h>

#include <cerrno>

#include "support/text.h"

namespace redlock::report {
namespace {

using test::contains;

TEST_CASE("an exec error suggests -c for shell syntax, and env for an assignment") {
  const auto text = [](const char* command) {
    return exec_error_text(command, ENOENT, LockName("nightly"));
  };
  for (const char* const command : {"cd", "source", "export", "if", "for", "ulimit", "(", "(cd",
                                    "{", "!", "a|b", "a b", "./a&&./b", "~/job", "$HOME/job"}) {
    CHECK_MESSAGE(contains(text(command), "use -c"), command);
  }
  CHECK(contains(exec_error_text(".", EACCES, LockName("nightly")), "use -c"));
  for (const char* const command : {"LANG=C", "PATH=/opt/bin", "PGPASSWORD=hunter2 psql"}) {
    CHECK_MESSAGE(contains(text(command), "put env before it or use -c"), command);
    CHECK(!contains(text(command), "hunter2"));
  }
  for (const char* const command : {"missing", "./missing", "/srv/a=b", "cdx"}) {
    CHECK_MESSAGE(!contains(text(command), "use -c"), command);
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
