#include <doctest/doctest.h>

#include <string>

#include "unit/job/job_copies.h"

namespace redlock::job {
namespace {

/// One server per character: `-` has no key, `?` has failed, `|` has a pause, and a letter is the
/// holder.
Job job_on(const std::string& servers) {
  JobCopies copies;
  for (const char c : servers) {
    JobCopy& copy = copies.emplace_back(c == '?' ? test::failed_copy() : test::empty_copy());
    if (c == '|') copy.pause = store::Pause();
    if (c >= 'a' && c <= 'z') copy.locks[0] = test::key_with(std::string(1, c));
  }
  Job job = test::merged(copies);
  job.mark_undecided_locks();
  return job;
}

TEST_CASE("a holder or a pause on a minority is unknown if the failed servers could decide") {
  for (const char* servers : {"a-?", "|-?", "a--??", "aa-??", "|--??", "||--?", "|--?", "a??"})
    CHECK_MESSAGE(job_on(servers).is_available == Answer::unknown, std::string(servers));
  for (const char* servers : {"|", "aa?", "ab?", "ab-", "||?", "aab-?", "||-?"})
    CHECK_MESSAGE(job_on(servers).is_available == Answer::no, std::string(servers));
  for (const char* servers : {"--?", "|--", "|---?", "a---?"})
    CHECK_MESSAGE(job_on(servers).is_available == Answer::yes, std::string(servers));
}

TEST_CASE("the state of a lock is determined by a quorum") {
  using enum Lock::State;
  const auto state_on = [](const char* servers) { return job_on(servers).lock().state; };
  CHECK(state_on("-") == free);
  CHECK(state_on("a") == held);
  CHECK(state_on("?") == unknown);
  CHECK(state_on("aa-") == held);
  CHECK(state_on("a--") == free);
  CHECK(state_on("ab-") == split);
  CHECK(state_on("aab") == held);
  CHECK(state_on("ab?") == split);
  CHECK(state_on("a-?") == unknown);
  CHECK(state_on("a??") == unknown);
  CHECK(state_on("aabb") == split);
  CHECK(state_on("--???") == unknown);
}

TEST_CASE("the longest remaining lease among the agreeing servers is reported") {
  JobCopies copies(3, test::empty_copy());
  copies[0].locks[0] = copies[1].locks[0] = test::key_with("a");
  copies[0].locks[0].remaining = Duration::seconds(3);
  copies[1].locks[0].remaining = Duration::seconds(9);
  const Lock lock = test::merged(copies).lock();
  CHECK(lock.agreeing == 2);
  CHECK(lock.status->remaining == Duration::seconds(9));
}

}  // namespace
}  // namespace redlock::job
