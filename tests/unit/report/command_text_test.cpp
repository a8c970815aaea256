#include "report/command_text.h"

#include <doctest/doctest.h>

#include <cerrno>

#include "support/base/text.h"

namespace redlock::report {
namespace {

using test::contains;

std::string exec_error_of(const char* name, const char* command, int error) {
  config::Config config;
  config.lock.name = LockName(name);
  config.tree.command = {command};
  return exec_error_text(config, error);
}

TEST_CASE("an exec error suggests -c for shell syntax, and env for an assignment") {
  const auto text = [](const char* command) { return exec_error_of("nightly", command, ENOENT); };
  for (const char* const command : {"cd", "source", "export", "if", "for", "ulimit", "(", "(cd",
                                    "{", "!", "a|b", "a b", "./a&&./b", "~/job", "$HOME/job"}) {
    CHECK_MESSAGE(contains(text(command), "use -c"), command);
  }
  CHECK(contains(exec_error_of("nightly", ".", EACCES), "use -c"));
  for (const char* const command : {"LANG=C", "PATH=/opt/bin", "PGPASSWORD=hunter2 psql"}) {
    CHECK_MESSAGE(contains(text(command), "put env before it or use -c"), command);
    CHECK(!contains(text(command), "hunter2"));
  }
  for (const char* const command : {"missing", "./missing", "/srv/a=b", "cdx"}) {
    CHECK_MESSAGE(!contains(text(command), "use -c"), command);
  }
}

TEST_CASE("an exec error suggests that NAME is missing if NAME is a program") {
  const std::string forgotten = exec_error_of("/bin/ls", "/data", EACCES);
  CHECK(forgotten.starts_with("is NAME missing?"));
  CHECK(forgotten.ends_with("cannot run '/data': Permission denied"));
  CHECK(contains(exec_error_of("ls", "-a", ENOENT), "is NAME missing?"));
  CHECK(!contains(exec_error_of("nightly", "/data", EACCES), "NAME"));
}

}  // namespace
}  // namespace redlock::report
