#include "inspect/forget.h"

#include <algorithm>
#include <string>
#include <vector>

#include "base/json.h"
#include "base/printable.h"
#include "config/exit_code.h"
#include "inspect/confirm.h"
#include "inspect/history_report.h"
#include "inspect/lock_query.h"
#include "inspect/update.h"
#include "os/clock.h"
#include "store/pause.h"

namespace redlock::inspect {
namespace {

class ForgetUpdate : public Update {
 public:
  /// `slots` must have a status for this server, and no running holder.
  ForgetUpdate(const config::Config& config, const std::vector<NamedView>& slots, std::size_t index)
      : Update(config) {
    const LockKey& key = config.lock.key;
    update(redis::eval_command(store::scripts::kForgetOccurrences,
                               {key.get(), store::occurrence_key(key)}),
           [this, &slots, index](store::scripts::Code code) {
             started = code == store::scripts::Code::held;
             had_record = code == store::scripts::Code::ok;
             if (!started) forget_runs(slots, index);
           });
  }

  /// A run has acquired the lock in the meantime, so nothing was deleted.
  bool started = false;
  bool had_record = false;

 private:
  void forget_runs(const std::vector<NamedView>& slots, std::size_t index) {
    std::uint64_t fence = 0;
    for (const NamedView& slot : slots) {
      const store::LockStatus& status = slot.lock.servers[index].status.value();
      const std::string& key = slot.lock.key.get();
      fence = std::max(fence, status.fence);
      if (status.exists)
        update(redis::eval_command(store::scripts::kRelease, {key, key}, {status.holder, "", ""}));
    }
    forget_archives();
    forget_history(store::HistoryKey::standard, fence);
    forget_history(store::HistoryKey::tagged, 0);
    update(store::resume_command(store::pause_key(config().lock.key)));
    update(store::resume_command(config().lock.key.get()));
  }

  /// One script for each key, so that a slot migration cannot separate them.
  void forget_archives() {
    for (std::uint32_t number = 0; number < store::kArchives; ++number) {
      const std::string key = store::archive_key(config().lock.key, number);
      // A user whose ACL lists individual keys has neither written nor read them.
      update(
          redis::eval_command(store::scripts::kForgetArchive, {key}),
          [this](store::scripts::Code code) { had_record |= code == store::scripts::Code::ok; },
          Access::optional);
    }
  }

  void forget_history(store::HistoryKey which, std::uint64_t fence) {
    update(redis::eval_command(store::scripts::kForgetHistory,
                               {store::history_key(config().lock.key, which)},
                               {std::to_string(fence)}));
  }
};

/// Returns the exit status: 0 if every server has replied and no run is active.
int check_forgettable(const LockSnapshot& snapshot, Log& log) {
  if (!snapshot.problems.empty()) {
    for (const Problem& problem : snapshot.problems) log.error(problem.text);
    log.error("nothing was deleted, because --forget must be able to read every server");
    return exit_status_of(snapshot.problems);
  }
  if (snapshot.is_slot) {
    log.error("NAME is one slot of a job; omit the slot number to forget the whole job");
    return config::kExitUsage;
  }
  for (const NamedView& slot : snapshot.slots) {
    for (const LockView::Server& server : slot.lock.servers) {
      if (!server.status->exists) continue;
      const auto holder = store::parse_holder(server.status->holder);
      if (holder && holder->finished) continue;
      log.error("the lock is held, so nothing was deleted; retry when the job has ended");
      return config::kExitHeld;
    }
  }
  if (snapshot.pause && snapshot.slots.front().lock.waiting() > 0) {
    log.error(
        "runs are waiting and would start without the pause, so nothing was deleted; stop them "
        "first");
    return config::kExitHeld;
  }
  return 0;
}

int report_forget_errors(const std::list<ForgetUpdate>& updates, Log& log) {
  int code = 0;
  for (const ForgetUpdate& update : updates) {
    if (update.failure) {
      log.error(update.server + ": " + update.failure->reason);
      code = update.failure->kind == redis::Failure::Kind::refused ? config::kExitDenied
                                                                   : config::kExitUnavailable;
    } else if (update.started) {
      log.error(update.server + ": the job has just started");
      code = config::kExitHeld;
    }
  }
  if (code != 0) log.error("some of the job's data may have been deleted; repeat --forget");
  return code;
}

}  // namespace

int forget_job(const config::Config& config, client::BatchClient& client, Log& log) {
  const std::string name = printable(config.lock.name.get());
  LockSnapshot snapshot = query_lock(config, client);
  if (!config.output.json) {
    print(status_text(config.lock.name.get(), snapshot.slots, os::boot_now()));
    if (const std::string last = last_end_text(snapshot.job); !last.empty())
      print(name + ": " + last + '\n');
  }
  int code = check_forgettable(snapshot, log);
  if (code == 0) {
    code = confirm(config, "forget the job",
                   "Delete the history, the occurrences and any cooldown or pause? Completed "
                   "occurrences can then run again.",
                   log);
  }
  if (code == 0 && !config.inspect.assume_yes) {
    // A run may have started during the prompt.
    snapshot = query_lock(config, client);
    code = check_forgettable(snapshot, log);
  }
  bool forgotten = false;
  if (code == 0) {
    const auto updates = client.query<ForgetUpdate>(client::Scope::update, config, snapshot.slots);
    code = report_forget_errors(updates, log);
    forgotten = code == 0 && (!snapshot.job.runs.empty() || snapshot.pause ||
                              std::ranges::any_of(updates, &ForgetUpdate::had_record));
  }
  if (forgotten && !snapshot.job.runs.empty() && snapshot.job.runs.front().outcome == "broken")
    log.warning("if the run whose lock was broken is still active, the job reappears when it ends");
  if (config.output.json) {
    print(JsonObject()
              .text("name", config.lock.name.get())
              .text("key", config.lock.key.get())
              .flag("forgotten", forgotten)
              .done() +
          '\n');
  } else if (code == 0) {
    print(name + (forgotten ? ": forgotten\n" : ": nothing to forget\n"));
  }
  return code;
}

}  // namespace redlock::inspect
