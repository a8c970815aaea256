// Sends the requests that pause or resume jobs. The jobs of one page share a connection and its
// round trips. A name is a page of one job.
#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <list>
#include <map>

#include "admin/pause.h"
#include "admin/write_pipeline.h"
#include "os/clock.h"
#include "store/keys.h"

namespace redlock::admin {
namespace {

/// How many jobs are updated at once. Each such page costs a connection and a few round trips per
/// server, and about 3 KiB per job and round trip.
constexpr std::size_t kPausesPerPage = 500;

using store::ScriptCode;

/// The result for one job on one server.
struct ServerPause : store::PauseReply {
  std::optional<redis::Failure> error = {};
};

/// Updates a page of jobs on one server: first each pause key, then the copy in the lock key. Each
/// script has one key, so that it also works during a hash slot migration.
class PauseUpdate : public WritePipeline {
 public:
  /// `change` and the targets must outlive the query.
  PauseUpdate(const config::Config& config, const PauseChange& change,
              const std::vector<const PauseTarget*>& page, std::size_t /*index*/)
      : WritePipeline(config), jobs(page.size()), change_(change) {
    for (std::size_t i = 0; i < page.size(); ++i) update_pause_key(*page[i], jobs[i]);
  }

  /// The result for each job, in the order of the page.
  std::vector<ServerPause> jobs;

 private:
  void update_pause_key(const PauseTarget& target, ServerPause& job) {
    const std::string key = store::pause_key(target.key);
    update(command(key), job.error, [this, &target, &job, key](const redis::Reply& reply) {
      job = {store::parse_pause_reply(reply)};
      if (job.code == ScriptCode::held && !change_.resumes) {
        job.error = redis::misconfigured(store::invalid_pause_text(key));
      } else if (job.code == ScriptCode::too_many_pauses) {
        job.error = redis::misconfigured(fmt::format(
            "a job already has the maximum of {} pauses by {}; end one of them (see --status)",
            reply.elements.back().integer, change_.glob.empty() ? "name" : "pattern"));
      } else {
        update_copy(target, job);
      }
    });
  }

  void update_copy(const PauseTarget& target, ServerPause& job) {
    const auto on_reply = [this, &target, &job](const redis::Reply& reply) {
      const store::PauseReply copy = store::parse_pause_reply(reply);
      if (job.pauses.empty()) job.pauses = copy.pauses;
      if (copy.code == ScriptCode::ok) job.code = ScriptCode::ok;
      if (job.code != ScriptCode::ok) return;

      // An error is ignored, because the pause is in effect, and a refused run leaves a mark too.
      const Duration remaining = job.pauses.empty() ? Duration() : job.pauses.front().remaining;
      if (std::optional<redis::Command> mark = target.mark_command(os::wall_now_ms(), remaining))
        send(std::move(*mark), [](const redis::Reply&) {});
      // If no pause is left, notifies the waiters. If that fails, they find out by polling.
      if (job.pauses.empty()) send(store::notify_command(target.key), [](const redis::Reply&) {});
    };

    update(command(target.key.get()), job.error, on_reply);
  }

  redis::Command command(const std::string& key) const {
    if (change_.resumes)
      return store::resume_command(key, change_, change_.users, os::wall_now_ms());
    return store::pause_command(key, change_, os::wall_now_ms());
  }

  const PauseChange& change_;
};

/// Merges the servers' results for the job at `position` in the page, and adds to `problems`.
PauseResult merge_updates(const PauseChange& change, const std::list<PauseUpdate>& updates,
                          std::size_t position, job::Problems& problems) {
  job::Problems failed;
  std::vector<store::GlobPause> pauses;
  PauseResult result;
  for (const PauseUpdate& update : updates) {
    const ServerPause& job = update.jobs[position];
    const std::optional<redis::Failure>& failure = update.failure ? update.failure : job.error;
    if (failure) failed.push_back({update.server_index, update.server, *failure});
    if (job.code == ScriptCode::ok) result.is_changed = true;
    result.earlier.append_range(job.earlier);
    if (failure || job.pauses.empty()) continue;

    pauses.push_back(job.pauses.front());
    for (const store::GlobPause& pause : job.pauses) {
      if (change.resumes && (change.glob.empty() || !pause.glob.empty()))
        result.remaining.push_back(pause);
    }
  }

  job::add_new_problems(problems, failed);
  if (!job::has_quorum(failed, updates.size())) return {.earlier = result.earlier};
  result.is_confirmed = true;
  result.is_partial = !failed.empty();

  // The job is paused while enough servers have a pause to prevent a quorum. The failed ones count,
  // because they may have it too.
  const std::size_t needed = job::blocking_count(updates.size()) - failed.size();
  if (pauses.size() < needed) return result;
  std::ranges::sort(pauses, std::greater(), &store::GlobPause::remaining);
  result.pause = pauses[needed - 1];
  return result;
}

}  // namespace

std::vector<PauseResult> update_pauses(const config::Config& config, client::BatchClient& client,
                                       const PauseChange& change,
                                       const std::vector<PauseTarget>& targets,
                                       job::Problems& problems) {
  // Groups the jobs into pages by cluster node, because WAIT covers only its own connection, and so
  // that a failed node does not affect the jobs of the others.
  std::map<std::string, std::vector<std::vector<const PauseTarget*>>> pages_by_node;
  for (const PauseTarget& target : targets) {
    auto& pages = pages_by_node[target.nodes];
    if (pages.empty() || pages.back().size() == kPausesPerPage) pages.emplace_back();
    pages.back().push_back(&target);
  }

  std::vector<PauseResult> results(targets.size());
  std::vector<TimePoint> updated_at(targets.size());
  for (const auto& [nodes, pages] : pages_by_node) {
    for (const std::vector<const PauseTarget*>& page : pages) {
      const auto updates = client.query<PauseUpdate>(client::Scope::update, config, change, page);
      for (std::size_t i = 0; i < page.size(); ++i) {
        const auto target = static_cast<std::size_t>(page[i] - targets.data());
        results[target] = merge_updates(change, updates, i, problems);
        updated_at[target] = os::boot_now();
      }
    }
  }

  const TimePoint now = os::boot_now();
  for (std::size_t i = 0; i < results.size(); ++i) {
    std::optional<store::GlobPause>& pause = results[i].pause;
    if (pause && !pause->remaining.is_infinite())
      pause->remaining = std::max(pause->remaining - (now - updated_at[i]), Duration());
  }
  return results;
}

}  // namespace redlock::admin
