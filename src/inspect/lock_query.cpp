#include "inspect/lock_query.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <utility>

#include "config/exit_code.h"
#include "core/validity.h"
#include "inspect/job_query.h"
#include "os/clock.h"
#include "redis/lock_status.h"

namespace redlock::inspect {
namespace {

LockView::Server server_of(const JobQuery& query, const LockKey& key) {
  const auto entry = query.locks.find(key.get());
  const redis::Reply* const reply = entry == query.locks.end() ? nullptr : &entry->second;
  LockView::Server server{.name = query.server};
  if (reply != nullptr) server.status = redis::parse_lock_status(*reply);
  if (server.status) return server;
  const core::Outcome outcome = reply != nullptr ? redis::classify_unexpected(*reply)
                                                 : query.failure.value_or(core::Outcome());
  server.refused = outcome.reply_code == core::ReplyCode::refused;
  server.error = outcome.reason.empty() ? "no reply" : outcome.reason;
  return server;
}

std::vector<NamedView> views_of(const config::Config& config, const std::list<JobQuery>& queries) {
  std::vector<NamedView> slots;
  for (std::size_t i = 0; i < config.lock.slot_keys.size(); ++i) {
    std::vector<LockView::Server> servers;
    servers.reserve(queries.size());
    for (const JobQuery& query : queries) {
      servers.push_back(server_of(query, config.lock.slot_keys[i]));
    }
    const std::string number = config.lock.slot_keys.size() > 1 ? fmt::format("#{}", i + 1) : "";
    slots.push_back(
        {config.lock.name.get() + number,
         view_of(config.lock.slot_keys[i], std::move(servers), config.servers.urls.size())});
  }
  return slots;
}

}  // namespace

void print(const std::string& text) {
  std::fwrite(text.data(), 1, text.size(), stdout);
}

LockSnapshot query_lock(const config::Config& config, redis::QueryClient& client) {
  const std::list<JobQuery> queries = query_jobs(config, client);
  LockSnapshot snapshot{.slots = views_of(config, queries)};
  std::vector<NamedHistory> jobs = merge_histories(config, queries, os::wall_ms() / 1000);
  if (!jobs.empty()) snapshot.job = std::move(jobs.front().job);
  if (config.action != config::Action::status || snapshot.slots.size() > 1) return snapshot;
  std::vector<redis::OccurrenceRecord> records;
  records.reserve(queries.size());
  for (const JobQuery& query : queries) {
    records.push_back(query.jobs.at(config.lock.name.get()).occurrence_record);
  }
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
  const bool refused = std::all_of(servers.begin(), servers.end(), [](const auto& server) {
    return server.status || server.refused;
  });
  return refused ? config::kExitDenied : config::kExitUnavailable;
}

int report_failures(const config::Config& config, const std::vector<redis::ServerResult>& queries,
                    Log& log) {
  std::vector<bool> reached(config.servers.urls.size(), true);
  int code = config::kExitUnavailable;
  for (const redis::ServerResult& query : queries) {
    if (query.failure) reached[query.deployment] = false;
  }
  const auto count = static_cast<std::size_t>(std::count(reached.begin(), reached.end(), true));
  const bool enough = count >= core::quorum_of(reached.size());
  for (const redis::ServerResult& query : queries) {
    if (!query.failure) continue;
    log.write(enough ? LogLevel::warning : LogLevel::error,
              query.server + ": " + query.failure->reason);
    if (query.failure->reply_code == core::ReplyCode::refused) code = config::kExitDenied;
    if (query.failure->reply_code == core::ReplyCode::misconfigured) code = config::kExitConfig;
  }
  return enough ? 0 : code;
}

}  // namespace redlock::inspect
