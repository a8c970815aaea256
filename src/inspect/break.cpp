#include "inspect/break.h"

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "base/printable.h"
#include "client/batch_client.h"
#include "config/exit_code.h"
#include "inspect/confirm.h"
#include "inspect/lock_query.h"
#include "inspect/lock_report.h"
#include "os/clock.h"
#include "redis/errors.h"
#include "store/history.h"
#include "store/keys.h"
#include "store/lock_status.h"
#include "store/scripts.h"
#include "store/token.h"

namespace redlock::inspect {
namespace {

bool has_holder(const LockView::Server& server) {
  return server.status && server.status->exists;
}

bool may_be_running(const LockView::Server& server) {
  if (!has_holder(server)) return false;
  const std::optional<store::Holder> holder = store::parse_holder(server.status->holder);
  return !holder || !holder->finished;
}

bool any_server(const std::vector<NamedView>& slots, bool (*predicate)(const LockView::Server&)) {
  return std::ranges::any_of(slots, [predicate](const NamedView& slot) {
    return std::ranges::any_of(slot.lock.servers, predicate);
  });
}

/// Whether the script was not executed, but may be accepted without the wait queue.
bool rejects_notification(const redis::Reply& reply) {
  return redis::needs_fewer_keys(reply) || redis::is_key_denied(reply.text) ||
         redis::is_cross_slot(reply.text) || redis::is_script_rejected(reply.text);
}

/// Deletes each slot on one server, unless its holder there differs from the one in `slots`, which
/// must outlive the query.
class BreakQuery : public client::Pipeline {
 public:
  BreakQuery(const LockKey& base_key, const std::vector<NamedView>& slots, std::size_t index)
      : Pipeline(Routing::sticky) {
    for (std::size_t i = 0; i < slots.size(); ++i) {
      const LockView& lock = slots[i].lock;
      const LockView::Server& view = lock.servers[index];
      // A server that could not be read keeps its key, so it must not count in the quorum.
      if (!view.status) failure = redis::Failure{view.error_code, view.error};
      if (!has_holder(view)) continue;
      const auto slot = slots.size() > 1 ? std::optional(i) : std::nullopt;
      send_break(store::break_command(lock.key, base_key, view.status->holder, slot), lock.key,
                 view.status->holder);
    }
  }

  bool holder_changed = false;
  /// Why the break could not be recorded.
  std::string history_error;

 private:
  void send_break(const redis::Command& command, const LockKey& key, const std::string& token) {
    send(command, [this, &key, &token](const redis::Reply& reply) {
      if (!rejects_notification(reply)) return on_break_reply(reply, key, token);
      // The waiters find out by polling.
      send(redis::eval_command(store::scripts::kRelease, {key.get(), key.get()}, {token, "", ""}),
           [this, &key, &token](const redis::Reply& retried) {
             on_break_reply(retried, key, token);
           });
    });
  }

  void on_break_reply(const redis::Reply& reply, const LockKey& key, const std::string& token) {
    const std::optional<store::BreakResult> result = store::parse_break_result(reply);
    if (!result) failure = redis::classify_unexpected(reply);
    if (result == store::BreakResult::changed) holder_changed = true;
    const std::optional<store::Holder> holder = store::parse_holder(token);
    if (result != store::BreakResult::removed || !holder || holder->finished) return;
    // NAME#N is either a slot of NAME or a lock with its own history.
    record_break(key, token);
    if (const auto slot = store::split_slot(key)) record_break(slot->first, token);
  }

  void record_break(const LockKey& key, const std::string& token) {
    for (const auto which : {store::HistoryKey::standard, store::HistoryKey::tagged}) {
      send(store::record_break_command(key, which, token), [this](const redis::Reply& reply) {
        if (reply.kind != redis::Reply::Kind::error || redis::is_key_denied(reply.text)) return;
        history_error = redis::server_error_text(reply.text);
      });
    }
  }
};

/// Returns the exit status: 0 if the holder no longer has the key on a quorum of servers.
int report_break_errors(const config::Config& config, const std::list<BreakQuery>& removals,
                        Log& log) {
  for (const BreakQuery& query : removals) {
    if (query.holder_changed) {
      log.error(query.server + ": the holder has changed; the lock was not broken");
      return config::kExitHeld;
    }
    if (query.history_error.empty()) continue;
    log.error(query.server + ": cannot record the break in the history: " + query.history_error);
  }
  const int code = report_failures(config, {removals.begin(), removals.end()}, log);
  if (code != 0) log.error("the lock may still be held; check it with --status");
  return code;
}

int break_if_confirmed(const config::Config& config, client::BatchClient& client,
                       const std::vector<NamedView>& slots, Log& log) {
  const bool not_a_lock = std::any_of(slots.begin(), slots.end(), [](const NamedView& slot) {
    // A truncated value cannot be compared.
    const std::size_t size = slot.lock.holder ? slot.lock.holder->holder.size() : 1;
    return size == 0 || size >= store::kMaxHolderBytes;
  });
  if (not_a_lock) {
    log.error("the key does not hold a lock: inspect it, and delete it with redis-cli");
    return config::kExitHeld;
  }
  const char* const question = any_server(slots, may_be_running)
                                   ? "Break the lock? Its holder stops COMMAND at the next renewal."
                                   : "Break the lock? The next host to start runs the job again.";
  if (const int code = confirm(config, "break the lock", question, log); code != 0) return code;
  const auto removals = client.query<BreakQuery>(client::Scope::update, config.lock.key, slots);
  return report_break_errors(config, removals, log);
}

}  // namespace

int break_lock(const config::Config& config, client::BatchClient& client, Log& log) {
  const LockSnapshot snapshot = query_lock(config, client);
  // Breaking a lock can stop a job, so it never extends to slots that the user has not specified.
  const auto others = snapshot.slots.begin() + std::ssize(config.lock.slot_keys);
  const std::vector<NamedView> slots(snapshot.slots.begin(), others);
  const bool exists = any_server(slots, has_holder);
  if (has_state(slots, LockView::State::unknown)) {
    for (const LockView::Server& server : first_unknown(slots).servers) {
      if (!server.status) log.error(server.name + ": " + server.error);
    }
    return unknown_code(slots);
  }
  if (!config.output.json)
    print(status_text(config.lock.name.get(), snapshot.slots, os::boot_now()));
  int code = exists ? break_if_confirmed(config, client, slots, log) : 0;
  const auto report_remaining = [&](const char* message) {
    log.write(exists ? LogLevel::warning : LogLevel::error, message);
    if (!exists) code = config::kExitHeld;
  };
  if (snapshot.pause)
    report_remaining("the job is paused, and --break does not end a pause; use --resume");
  if (any_server({others, snapshot.slots.end()}, has_holder)) {
    report_remaining("the slots were not broken; use --break 'NAME#N' for one, or --slots for all");
  }
  if (config.output.json) {
    print(status_json(config.lock.name.get(), snapshot.slots)
              .flag("taken_away", exists && code == 0)
              .done() +
          '\n');
  } else if (exists && code == 0) {
    print(printable(config.lock.name.get()) + ": lock broken\n");
  }
  return code;
}

}  // namespace redlock::inspect
