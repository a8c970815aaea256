#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "inspect/job_text.h"
#include "store/formats.h"
#include "support/base/wall_time.h"
#include "unit/job/job_copies.h"

namespace redlock::job {
namespace {

/// Runs are named by a digit, which is also their host name and their start time.
std::string token_of_run(char run) {
  return std::string(32, run) + ".1@" + run + ":7:" + run;
}

core::StoredOccurrence one_start(const std::string& id, const std::string& state, char run) {
  return {id, store::parse_starts("\t" + state + " " + token_of_run(run)).value()};
}

store::OccurrenceRecord record_of_v1(const std::string& state, char run) {
  return {.occurrences = {one_start("v1", state, run)}};
}

/// `holders` are the lock's values on the first servers; it is free on the others.
std::string occurrence_line(const std::vector<store::OccurrenceRecord>& records,
                            std::vector<std::string> holders = {},
                            const config::OccurrenceConfig& requested = {}) {
  holders.resize(records.size());
  JobCopies copies(records.size(), test::empty_copy());
  for (std::size_t i = 0; i < copies.size(); ++i) {
    copies[i].record = records[i];
    copies[i].locks[0] = test::key_with(holders[i]);
  }
  config::Config config;
  config.lock.occurrence = requested;
  const std::optional<OccurrenceStatus> occurrence = test::merged(copies, config).occurrence;
  return occurrence ? inspect::occurrence_text(*occurrence) : "";
}

TEST_CASE("one copy of a success is enough, but any other state needs a quorum") {
  const store::OccurrenceRecord bad{.error = redis::failed("invalid")};
  CHECK(occurrence_line({bad, bad, record_of_v1("success", '1')})
            .starts_with("occurrence 'v1': done;"));
  CHECK(occurrence_line({bad, bad, record_of_v1("lost", '1')}) ==
        "occurrence 'v1': unknown; server: invalid");
  CHECK(occurrence_line({bad, bad, {}}) == "occurrence: unknown; server: invalid");
  CHECK(occurrence_line({bad, {}, {}}, {}, {.id = "v1"}) == "occurrence 'v1': not started");
}

TEST_CASE("attempts are counted once across servers, and cancelled starts are not counted") {
  CHECK(occurrence_line({record_of_v1("lost", '1'), record_of_v1("running", '2'),
                         record_of_v1("failure:3", '2')})
            .starts_with("occurrence 'v1': failed; attempt 2 started on 2 "));
  CHECK(
      occurrence_line({record_of_v1("running", '1'), record_of_v1("cancelled", '1'), {}}).empty());
}

TEST_CASE("a start without an end is running only while its run may hold the lock") {
  const std::vector records(3, record_of_v1("running", '1'));
  const std::string own = token_of_run('1');
  const std::string other = token_of_run('2');
  const config::OccurrenceConfig once{.id = "v1", .max_starts = 1};
  using Holders = std::vector<std::string>;
  for (const Holders& holders : {Holders{own, own}, Holders{other, own}}) {
    CHECK(occurrence_line(records, holders, once)
              .starts_with("occurrence 'v1': running; attempt 1 of 1 "));
  }
  for (const Holders& holders :
       {Holders{}, Holders{own}, Holders{own, other, other}, Holders{own + '+', own + '+'}}) {
    CHECK(occurrence_line(records, holders).starts_with("occurrence 'v1': unfinished;"));
    CHECK(
        occurrence_line(records, holders, once).starts_with("occurrence 'v1': no attempts left;"));
  }
}

TEST_CASE("the default occurrence is that of the holder, or else the most recent") {
  const store::OccurrenceRecord record{.occurrences = {one_start("v4", "cancelled", '4'),
                                                       one_start("v3", "success", '3'),
                                                       one_start("v2", "running", '9')}};
  CHECK(occurrence_line({record}, {token_of_run('9')}).starts_with("occurrence 'v2': running"));
  // The clock of run 9 is ahead.
  CHECK(occurrence_line({record}).starts_with("occurrence 'v3': done"));
  const store::OccurrenceRecord stale = record_of_v1("success", '1');
  CHECK(occurrence_line({stale, record, stale}).starts_with("occurrence 'v3': done"));
}

TEST_CASE("the history orders the starts, not the clocks of their hosts") {
  // Run 9 was the first, on a host whose clock is ahead. The last server has missed run 2.
  const auto entry = [](char run, std::int64_t minutes_ago) {
    return store::HistoryEntry{.id = store::history_id(token_of_run(run)),
                               .origin = {.host = "h", .since = from_unix(run - '0')},
                               .age = Duration::seconds(60 * minutes_ago),
                               .took = Duration(),
                               .state = store::RunState::failure};
  };
  JobCopies copies(3, test::empty_copy());
  for (JobCopy& copy : copies) {
    copy.history.runs = {entry('9', 20)};
    copy.record = record_of_v1("failure:9", '9');
  }
  std::string id;
  SUBCASE("of different occurrences") {
    id = "v2";
    for (const std::size_t i : {0U, 1U}) {
      std::vector<core::StoredOccurrence>& known = copies[i].record.occurrences;
      known.insert(known.begin(), one_start(id, "failure:2", '2'));
    }
  }
  SUBCASE("of one occurrence") {
    id = "v1";
    for (const std::size_t i : {0U, 1U})
      core::merge(copies[i].record.occurrences[0].starts, one_start(id, "failure:2", '2').starts);
  }
  for (const std::size_t i : {0U, 1U}) copies[i].history.runs.push_back(entry('2', 10));
  const OccurrenceStatus occurrence = test::merged(copies).occurrence.value();
  CHECK(occurrence.id == id);
  CHECK(occurrence.starts.front().value == 2);
}

}  // namespace
}  // namespace redlock::job
