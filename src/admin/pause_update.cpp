// Sends the requests that pause or resume jobs. The jobs of one page share a connection and its
// round trips. A name is a page of one job.
#include <algorithm>
#include <functional>
#include <list>
#include <map>

#include "admin/pause.h"
#include "admin/write_pipeline.h"
#include "base/text.h"
#include "os/clock.h"
#include "store/keys.h"
#include "store/lock_status.h"
#include "store/schedule_marks.h"

namespace redlock::admin {
namespace {

/// Each page costs a connection and a few round trips per server, and about 3 KiB per job and
/// round trip.
constexpr std::size_t kPausesPerPage = 500;

using store::scripts::Code;

/// The result for one job on one server.
struct ServerPause {
  bool is_changed = false;
  std::optional<store::GlobPause> pause = {};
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
    if (change.glob.empty()) {
      update_pause_key(*page.front(), jobs.front());
      return;
    }
    // The scripts for a glob need the time. If the ACL denies TIME, our own clock is used.
    send({"TIME"}, [this, page](const redis::Reply& time) {
      const auto seconds =
          parse_integer<std::uint32_t>(time.elements.empty() ? "" : time.elements[0].text);
      now_ms_ = seconds ? std::int64_t{*seconds} * 1000 : os::wall_ms();
      if (seconds) now_ms_ += parse_integer<int>(time.elements.back().text).value_or(0) / 1000;
      for (std::size_t i = 0; i < page.size(); ++i) update_pause_key(*page[i], jobs[i]);
    });
  }

  /// In the order of the page.
  std::vector<ServerPause> jobs;

 private:
  /// With a name, an error fails the whole server, because there is no other job to continue with.
  std::optional<redis::Failure>& error_of(ServerPause& job) {
    return change_.glob.empty() ? failure : job.error;
  }

  void update_pause_key(const PauseTarget& target, ServerPause& job) {
    const std::string key = store::pause_key(target.key);
    update(command(target, key), error_of(job), [this, &target, &job, key](const auto& reply) {
      const store::PauseReply stored = store::parse_pause_reply(reply);
      if (change_.origin && stored.code == Code::held) {
        error_of(job) = redis::misconfigured(store::invalid_pause_text(key));
      } else if (change_.origin && change_.glob.empty()) {
        job.is_changed = stored.code == Code::ok;
        finish_pause_by_name(target);
      } else {
        update_copy(target, job, stored);
      }
    });
  }

  void update_copy(const PauseTarget& target, ServerPause& job, const store::PauseReply& stored) {
    const auto on_reply = [this, &target, &job, stored](const redis::Reply& reply) {
      const store::PauseReply copy = store::parse_pause_reply(reply);
      job.pause = stored.pause ? stored.pause : copy.pause;
      job.is_changed = stored.code == Code::ok || copy.code == Code::ok;
      if (!job.is_changed) return;
      if (target.stores_end) store_end(target.key, job.pause ? job.pause->remaining : Duration());
      // Notifies the waiters. If that fails, they find out by polling.
      if (!job.pause) send(store::notify_command(target.key), [](const redis::Reply&) {});
    };
    update(command(target, target.key.get()), error_of(job), on_reply);
  }

  /// Also acknowledges the job's past failures (see job/due_time.h); if that fails, a failed job
  /// remains overdue. The current run is not acknowledged, so the lock is read in the very next
  /// batch. If that waited for the other servers, a slow one could delay it until the run failed.
  void finish_pause_by_name(const PauseTarget& target) {
    const LockKey& key = target.key;
    update(command(target, key.get()));
    store_end(key, config().inspect.pause);
    send(store::single_key_status_command(key.get()), [this, &key](const redis::Reply& reply) {
      const std::optional<store::LockStatus> lock = store::parse_lock_status(reply);
      if (!lock) return;
      const std::int64_t time = store::acknowledged_time(change_.origin->since, lock->holder);
      send(store::acknowledge_command(key, time), [](const redis::Reply&) {});
    });
  }

  /// Records that the pause ends after `remaining`. An error is ignored, because an ACL may deny
  /// the occurrence record.
  void store_end(const LockKey& key, Duration remaining) {
    const std::int64_t now_ms = os::wall_ms();
    store::PauseEnd pause{.time = now_ms / 1000};
    if (!remaining.is_infinite()) pause.end = (now_ms + remaining.ms()) / 1000;
    send(store::pause_end_command(key, pause), [](const redis::Reply&) {});
  }

  redis::Command command(const PauseTarget& target, const std::string& key) const {
    const auto& [origin, glob] = change_;
    if (!origin && target.is_named) return store::resume_command(key);
    if (!origin) return store::glob_resume_command(key, glob, now_ms_);
    if (glob.empty()) return store::pause_command(key, *origin, config().inspect.pause);
    return store::glob_pause_command(key, glob, now_ms_, *origin, config().inspect.pause);
  }

  const PauseChange& change_;
  std::int64_t now_ms_ = 0;
};

/// The result for the job at `position` in the page.
PauseResult merge_updates(const std::list<PauseUpdate>& updates, std::size_t position,
                          const PauseChange& change, job::Problems& problems) {
  job::Problems failed;
  std::vector<store::GlobPause> pauses;
  bool is_changed = false;
  for (const PauseUpdate& update : updates) {
    const ServerPause& job = update.jobs[position];
    const std::optional<redis::Failure>& failure = job.error ? job.error : update.failure;
    if (failure) failed.push_back({update.server_index, update.server, *failure});
    // With a name, a change is reported even if its server has failed afterwards.
    if (job.is_changed && (!failure || change.glob.empty())) is_changed = true;
    if (job.pause && !failure) pauses.push_back(*job.pause);
  }
  job::add_new_problems(problems, failed);
  if (!job::has_quorum(failed, updates.size())) return {};
  PauseResult result{.is_confirmed = true, .is_partial = !failed.empty(), .is_changed = is_changed};
  // The job is paused if enough servers have a pause to prevent a quorum, counting the failed ones.
  const std::size_t needed = job::blocking_count(updates.size());
  if (pauses.size() + failed.size() < needed) return result;
  std::ranges::sort(pauses, std::greater(), &store::GlobPause::remaining);
  result.pause = pauses[std::min(needed, pauses.size()) - 1];
  return result;
}

}  // namespace

std::vector<PauseResult> update_pauses(const config::Config& config, client::BatchClient& client,
                                       const PauseChange& change,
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
      const auto updates = client.query<PauseUpdate>(client::Scope::update, config, change, page);
      for (std::size_t i = 0; i < page.size(); ++i) {
        const auto target = static_cast<std::size_t>(page[i] - targets.data());
        results[target] = merge_updates(updates, i, change, problems);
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
