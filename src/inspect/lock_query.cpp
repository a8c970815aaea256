#include "inspect/lock_query.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <utility>

#include "config/exit_code.h"
#include "core/deadlines.h"
#include "inspect/job_query.h"
#include "store/lock_status.h"

namespace redlock::inspect {
namespace {

std::vector<NamedView> views_of(const config::Config& config, const JobCopies& copies) {
  const std::size_t configured = config.lock.slot_keys.size();
  std::set<std::uint32_t> numbers = configured_slots(config);
  if (configured == 1 ||
      (config.action != config::Action::status && config.action != config::Action::break_lock)) {
    for (const JobData& copy : copies) {
      for (const auto& [slot, lock] : copy.locks) numbers.insert(slot);
    }
  }
  std::vector<NamedView> slots;
  for (const std::uint32_t slot : numbers) {
    std::vector<LockView::Server> servers;
    servers.reserve(copies.size());
    for (const JobData& copy : copies) servers.push_back(server_view(copy, slot));
    slots.push_back({.name = config.lock.name.get() + (slot > 0 ? fmt::format("#{}", slot) : ""),
                     .lock = view_of(key_of_slot(config, config.lock.key, slot), std::move(servers),
                                     copies.size()),
                     .slot = slot,
                     .pause = pause_of(copies)});
  }
  return slots;
}

std::string history_problem_of(const JobCopies& copies) {
  std::vector<Problem> problems = problems_of(copies);
  for (const JobData& copy : copies) {
    if (copy.history_denial) problems.emplace_back(copy.server, *copy.history_denial);
  }
  std::string text;
  for (const Problem& problem : problems) text += (text.empty() ? "" : "; ") + problem.text;
  return text;
}

}  // namespace

void print(const std::string& text) {
  std::fwrite(text.data(), 1, text.size(), stdout);
}

LockView::Server server_view(const JobData& job, std::uint32_t slot) {
  if (job.lock_error) {
    return {
        .name = job.server, .error = job.lock_error->reason, .error_code = job.lock_error->kind};
  }
  const auto found = job.locks.find(slot);
  store::LockStatus status = found == job.locks.end() ? store::LockStatus() : found->second;
  if (job.pause) status.pause = job.pause;
  return {.name = job.server, .status = std::move(status)};
}

LockSnapshot query_lock(const config::Config& config, client::BatchClient& client) {
  const JobCopies copies = query_job(config, client);
  NamedHistory history = history_of(config.lock.name.get(), copies);
  LockSnapshot snapshot{
      .slots = views_of(config, copies),
      .job = std::move(history.job),
      .pause = history.pause,
      .problems = problems_of(copies),
      .complete = is_complete(copies),
      .history_problem = history.incomplete ? history_problem_of(copies) : "",
      .is_slot = std::ranges::any_of(copies, &JobData::is_slot),
      .pause_denied = !history.pause && std::ranges::any_of(copies, &JobData::pause_denied)};
  if (config.action != config::Action::status || config.lock.slot_keys.size() > 1) return snapshot;
  std::vector<store::OccurrenceRecord> records;
  records.reserve(copies.size());
  for (const JobData& copy : copies) records.push_back(copy.record);
  snapshot.occurrence =
      occurrence_view(config.lock.occurrence, snapshot.slots.front().lock, records);
  return snapshot;
}

bool has_state(const std::vector<NamedView>& slots, LockView::State state) {
  return std::any_of(slots.begin(), slots.end(),
                     [state](const NamedView& slot) { return slot.lock.state == state; });
}

const LockView& first_unknown(const std::vector<NamedView>& slots) {
  const auto state = [](const NamedView& slot) { return slot.lock.state; };
  return std::ranges::find(slots, LockView::State::unknown, state)->lock;
}

int unknown_code(const std::vector<NamedView>& slots) {
  const std::vector<LockView::Server>& servers = first_unknown(slots).servers;
  const auto all_errors_are = [&servers](redis::Failure::Kind code) {
    return std::ranges::all_of(
        servers, [code](const auto& server) { return server.status || server.error_code == code; });
  };
  if (all_errors_are(redis::Failure::Kind::refused)) return config::kExitDenied;
  if (all_errors_are(redis::Failure::Kind::misconfigured)) return config::kExitConfig;
  return config::kExitUnavailable;
}

int report_failures(const config::Config& config, const std::vector<client::ServerResult>& queries,
                    Log& log) {
  std::vector<bool> reached(config.servers.urls.size(), true);
  for (const client::ServerResult& query : queries) {
    if (query.failure) reached[query.server_index] = false;
  }
  const auto count = static_cast<std::size_t>(std::count(reached.begin(), reached.end(), true));
  const bool enough = count >= core::quorum_of(reached.size());
  std::vector<Problem> problems;
  for (const client::ServerResult& query : queries) {
    if (!query.failure) continue;
    problems.emplace_back(query.server, *query.failure);
    log.write(enough ? LogLevel::warning : LogLevel::error, problems.back().text);
  }
  return enough ? 0 : exit_status_of(problems);
}

}  // namespace redlock::inspect
