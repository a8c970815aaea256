#include "inspect/ask_servers.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <utility>

#include "config/exit_code.h"
#include "core/validity.h"
#include "inspect/job_talk.h"
#include "os/clock.h"
#include "redis/lock_status.h"

namespace redlock::inspect {
namespace {

LockView::Server server_of(const JobTalk& visit, const LockKey& key) {
  const auto entry = visit.locks.find(key.get());
  const redis::Reply* const reply = entry == visit.locks.end() ? nullptr : &entry->second;
  LockView::Server server{.name = visit.server};
  if (reply != nullptr) server.seen = redis::parse_lock_status(*reply);
  if (server.seen) return server;
  const core::Outcome said =
      reply != nullptr ? redis::judge_instead(*reply) : visit.failure.value_or(core::Outcome());
  server.refused = said.answer == core::Answer::refused;
  server.problem = said.reason.empty() ? "no answer" : said.reason;
  return server;
}

std::vector<NamedView> views_of(const config::Config& config, const std::list<JobTalk>& visits) {
  std::vector<NamedView> slots;
  for (std::size_t i = 0; i < config.lock.slot_keys.size(); ++i) {
    std::vector<LockView::Server> servers;
    servers.reserve(visits.size());
    for (const JobTalk& visit : visits) {
      servers.push_back(server_of(visit, config.lock.slot_keys[i]));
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

LockAnswers ask_for_lock(const config::Config& config, redis::Survey& survey) {
  const std::list<JobTalk> visits = visit_jobs(config, survey);
  LockAnswers answers{.slots = views_of(config, visits)};
  std::vector<NamedHistory> jobs = join_all(config, visits, os::wall_ms() / 1000);
  if (!jobs.empty()) answers.job = std::move(jobs.front().job);
  return answers;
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
    return server.seen || server.refused;
  });
  return refused ? config::kExitDenied : config::kExitUnavailable;
}

int judge_failures(const config::Config& config, const std::vector<redis::ServerResult>& visits,
                   Log& log) {
  std::vector<bool> reached(config.servers.urls.size(), true);
  int code = config::kExitUnavailable;
  for (const redis::ServerResult& visit : visits) {
    if (visit.failure) reached[visit.deployment] = false;
  }
  const auto count = static_cast<std::size_t>(std::count(reached.begin(), reached.end(), true));
  const bool enough = count >= core::quorum_of(reached.size());
  for (const redis::ServerResult& visit : visits) {
    if (!visit.failure) continue;
    log.write(enough ? LogLevel::warning : LogLevel::error,
              visit.server + ": " + visit.failure->reason);
    if (visit.failure->answer == core::Answer::refused) code = config::kExitDenied;
    if (visit.failure->answer == core::Answer::misconfigured) code = config::kExitConfig;
  }
  return enough ? 0 : code;
}

}  // namespace redlock::inspect
