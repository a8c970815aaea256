#include "job/job.h"

#include <algorithm>

#include "base/wall_time.h"

namespace redlock::job {

bool Lock::is_in_use() const {
  return std::ranges::any_of(servers, [](const Server& server) {
    return server.has_key() && server.status->value.kind != core::LockValue::Kind::retained;
  });
}

std::optional<std::int64_t> Lock::waiting() const {
  std::optional<std::int64_t> count;
  for (const Server& server : servers) {
    if (server.status) count = std::max(count, server.status->waiting);
  }
  return count;
}

bool Lock::has_queue() const {
  return std::ranges::any_of(servers,
                             [](auto& one) { return one.status && one.status->has_queue; });
}

bool Lock::may_be_running(std::string_view run) const {
  if (state == State::free) return false;
  if (state == State::held) return status->value.may_be_running(run);
  return std::ranges::any_of(servers, [run](const Server& server) {
    return server.status && server.status->value.may_be_running(run);
  });
}

const Run* RunHistory::find(std::string_view run) const {
  if (run.empty()) return nullptr;
  const auto found = std::ranges::find(runs, store::history_id(run), &Run::id);
  return found == runs.end() ? nullptr : &*found;
}

const Run* RunHistory::last_ended() const {
  const auto found = std::ranges::find_if_not(runs, &Run::is_running);
  return found == runs.end() ? nullptr : &*found;
}

const Run* RunHistory::running() const {
  const auto found = std::ranges::find_if(runs, &Run::is_running);
  return found == runs.end() ? nullptr : &*found;
}

Answer RunHistory::has_succeeded(Duration span) const {
  if (success_age && *success_age <= span) return Answer::yes;
  if (unconfirmed_success_age && *unconfirmed_success_age <= span) return Answer::unknown;

  const bool is_hidden = std::ranges::any_of(runs, [span](const Run& run) {
    return run.state == store::RunState::unrecorded && run.age <= span;
  });
  return is_hidden ? Answer::unknown : Answer::no;
}

const Run* Job::last_run() const {
  if (unlisted_run && history.running() == nullptr) return &*unlisted_run;
  return history.runs.empty() ? nullptr : &history.runs.front();
}

const Run* Job::last_ended() const {
  return unlisted_run ? &*unlisted_run : history.last_ended();
}

std::optional<WallTime> Job::last_success() const {
  // Prefers the end time of the run, because `now` minus the age would vary by a second.
  if (const Run* const run = last_successful_run()) return run->ended();
  if (!history.success_age) return std::nullopt;
  return now - whole_seconds(*history.success_age);
}

const Run* Job::last_successful_run() const {
  for (const Run& run : history.runs) {
    if (run.is_success() && run.age == history.success_age) return &run;
  }
  if (!recorded_success) return nullptr;

  // The record omits runs without an occurrence, so the history may know of a later success.
  const Run& recorded = *recorded_success;
  if (!history.success_age) return &recorded;
  const Seconds difference = now - whole_seconds(*history.success_age) - recorded.ended();
  return std::chrono::abs(difference) <= kSameRun ? &recorded : nullptr;
}

void Job::mark_undecided_locks() {
  if (is_available != Answer::unknown) return;
  for (Lock& one : locks) one.state = Lock::State::unknown;
  for (Lock& one : other_slots) one.state = Lock::State::unknown;
}

std::vector<const Lock*> Job::all_locks() const {
  std::vector<const Lock*> all;
  for (const std::vector<Lock>* some : {&locks, &other_slots}) {
    for (const Lock& one : *some) all.push_back(&one);
  }
  return all;
}

}  // namespace redlock::job
