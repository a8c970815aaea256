#include "config/further_starts.h"

#include <doctest/doctest.h>

#include <string>

namespace redlock::config {
namespace {

/// The names of the functions that are true for a scheduled run with these options.
std::string answers_for(std::uint32_t attempts, bool has_max_delay, bool waits) {
  LockConfig lock;
  lock.occurrence = {.id = "id", .max_starts = attempts, .has_max_delay = has_max_delay};
  lock.wait = Duration::seconds(waits ? 60 : 0);

  std::string answers;
  if (allows_retries(lock)) answers += " retries";
  if (has_means_of_retry(lock)) answers += " means";
  if (is_polled(lock)) answers += " polled";
  if (may_be_polled(lock)) answers += " polled?";
  if (relies_on_polls(lock)) answers += " relies";
  if (may_rely_on_polls(lock)) answers += " relies?";
  return answers;
}

TEST_CASE("only --max-delay declares polling; --attempts suggests it, and -w explains both") {
  CHECK(answers_for(1, false, false) == "");
  CHECK(answers_for(1, false, true) == " means");
  CHECK(answers_for(1, true, false) == " means polled polled? relies relies?");
  CHECK(answers_for(1, true, true) == " means polled polled?");

  for (const std::uint32_t attempts : {2U, 0U}) {
    CHECK(answers_for(attempts, false, false) == " retries polled? relies?");
    CHECK(answers_for(attempts, false, true) == " retries means polled?");
    CHECK(answers_for(attempts, true, false) == " retries means polled polled? relies relies?");
    CHECK(answers_for(attempts, true, true) == " retries means polled polled?");
  }
}

}  // namespace
}  // namespace redlock::config
