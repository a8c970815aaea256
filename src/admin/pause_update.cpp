#include "admin/pause_update.h"

#include <algorithm>
#include <functional>
#include <list>
#include <map>

#include "admin/write_pipeline.h"
#include "base/text.h"
#include "job/job_state.h"
#include "os/clock.h"
#include "store/keys.h"

namespace redlock::admin {
namespace {

/// Each page costs a connection and a few round trips per server, and about 3 KiB per job and
/// round trip.
constexpr std::size_t kPausesPerPage = 500;

/// The result for one job on one server.
struct ServerPause {
  bool is_changed = false;
  std::optional<store::GlobPause> pause = {};
  std::optional<redis::Failure> error = {};

  /// Adds the reply for the pause key or for its copy in the lock key.
  void add(const store::PauseReply& reply) {
    is_changed = is_changed || reply.code == store::scripts::Code::ok;
    if (reply.pause && !pause) pause = reply.pause;
  }
};

/// Each script has one key, so that it also works during a hash slot migration.
class PausePageUpdate : public WritePipeline {
 public:
  /// `origin` and the targets must outlive the query.
  PausePageUpdate(const config::Config& config, const std::optional<store::Holder>& origin,
                  const std::vector<const PauseTarget*>& page, std::size_t /*index*/)
      : WritePipeline(config), jobs(page.size()), origin_(origin) {
    // The permission for TIME is optional.
    send({"TIME"}, [this, page](const redis::Reply& time) {
      const auto seconds =
          parse_integer<std::uint32_t>(time.elements.empty() ? "" : time.elements[0].text);
      now_ms_ = seconds ? std::int64_t{*seconds} * 1000 : os::wall_ms();
      if (seconds) now_ms_ += parse_integer<int>(time.elements.back().text).value_or(0) / 1000;
      for (std::size_t i = 0; i < page.size(); ++i) update_job(*page[i], jobs[i]);
    });
  }

  /// In the order of the page. Meaningless after a `failure`.
  std::vector<ServerPause> jobs;

 private:
  void update_job(const PauseTarget& target, ServerPause& job) {
    const std::string key = store::pause_key(target.key);
    update_one(command(target, key), job.error, [this, &target, &job, key](const auto& reply) {
      const store::PauseReply stored = store::parse_pause_reply(reply);
      job.add(stored);
      if (!origin_ || stored.code != store::scripts::Code::held) return update_copy(target, job);
      job.error = redis::misconfigured(store::invalid_pause_text(key));
    });
  }

  void update_copy(const PauseTarget& target, ServerPause& job) {
    update_one(command(target, target.key.get()), job.error,
               [this, &target, &job](const redis::Reply& reply) {
                 job.add(store::parse_pause_reply(reply));
                 if (job.is_changed && target.stores_end)
                   store_pause_end(target.key, job.pause ? job.pause->remaining : Duration());
                 // If this fails, the waiters find out by polling.
                 if (job.is_changed && !job.pause)
                   send(store::notify_command(target.key), [](const redis::Reply&) {});
               });
  }

  redis::Command command(const PauseTarget& target, const std::string& key) const {
    const config::InspectConfig& inspect = config().inspect;
    if (origin_)
      return store::glob_pause_command(key, inspect.glob, now_ms_, *origin_, inspect.pause);
    return target.is_named ? store::resume_command(key)
                           : store::glob_resume_command(key, inspect.glob, now_ms_);
  }

  const std::optional<store::Holder>& origin_;
  std::int64_t now_ms_ = 0;
};

/// The result for the job at `position` in the page.
PauseResult merge_updates(const std::list<PausePageUpdate>& updates, std::size_t position,
                          job::Problems& problems) {
  job::Problems failed;
  std::vector<store::GlobPause> pauses;
  bool is_changed = false;
  for (const PausePageUpdate& update : updates) {
    const ServerPause& job = update.jobs[position];
    if (const auto& failure = job.error ? job.error : update.failure) {
      failed.push_back({update.server_index, update.server, *failure});
      continue;
    }
    is_changed = is_changed || job.is_changed;
    if (job.pause) pauses.push_back(*job.pause);
  }
  job::add_new_problems(problems, failed);
  if (!job::has_quorum(failed, updates.size())) return {};
  PauseResult result{.is_confirmed = true, .is_partial = !failed.empty(), .is_changed = is_changed};
  // As in Job::pause, except that the failed servers may have a pause that others have too.
  const std::size_t needed = job::blocking_count(updates.size());
  if (pauses.size() + failed.size() < needed) return result;
  std::ranges::sort(pauses, std::greater(), &store::GlobPause::remaining);
  result.pause = pauses[std::min(needed, pauses.size()) - 1];
  return result;
}

}  // namespace

PauseTarget pause_target_of(const config::Config& config, const job::Job& job) {
  PauseTarget target{.name = job.name,
                     .key = job.key,
                     .is_named = job.name == config.inspect.glob,
                     .stores_end = job.has_record && !job::is_behind(job)};
  for (std::size_t i = 0; i < job.server_count(); ++i) {
    if (config.servers.urls[i].kind == redis::Url::Kind::cluster)
      target.nodes += job.lock().servers[i].name + ' ';
  }
  return target;
}

std::vector<PauseResult> update_pauses(const config::Config& config, client::BatchClient& client,
                                       const std::optional<store::Holder>& origin,
                                       const std::vector<PauseTarget>& targets,
                                       job::Problems& problems) {
  // A page has the jobs of one cluster node, because WAIT covers only its own connection, and so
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
      const auto updates =
          client.query<PausePageUpdate>(client::Scope::update, config, origin, page);
      for (std::size_t i = 0; i < page.size(); ++i) {
        const auto target = static_cast<std::size_t>(page[i] - targets.data());
        results[target] = merge_updates(updates, i, problems);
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
