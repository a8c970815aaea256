#include <doctest/doctest.h>

#include <string>

#include "job/problem.h"

namespace redlock::job {
namespace {

/// One server per character: `-` works, `?` is unreachable, `d` denies access, and `m` is
/// misconfigured. Each failed server has two problems, as a cluster may.
int status_with(const std::string& servers) {
  Problems problems;
  for (std::size_t i = 0; i < servers.size(); ++i) {
    if (servers[i] == '-') continue;
    redis::Failure failure = redis::transient("");
    if (servers[i] == 'd') failure = redis::refused("");
    if (servers[i] == 'm') failure = redis::misconfigured("");
    problems.insert(problems.end(), 2, {i, "server", failure});
  }
  return exit_status(problems, blocking_count(servers.size()));
}

TEST_CASE("a cause determines the exit status only if it prevents a quorum by itself") {
  for (const char* servers : {"?", "d??", "m??", "dm?", "d--", "dd???"})
    CHECK_MESSAGE(status_with(servers) == 69, std::string(servers));
  for (const char* servers : {"d", "d-", "dd?", "ddm", "dd--"})
    CHECK_MESSAGE(status_with(servers) == 77, std::string(servers));
  for (const char* servers : {"m", "md", "mm-", "mmd"})
    CHECK_MESSAGE(status_with(servers) == 78, std::string(servers));
}

}  // namespace
}  // namespace redlock::job
