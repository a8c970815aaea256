// Sends the requests with which --break replaces the tokens of a lock, or deletes its keys.
#include "admin/break.h"
#include "os/identity.h"
#include "store/keys.h"
#include "store/script_code.h"

namespace redlock::admin {

BreakUpdate::BreakUpdate(const job::Job& job, const BreakTargets& targets,
                         const std::optional<core::Origin>& by, std::size_t index)
    : Pipeline(Routing::sticky) {
  // Counts a server whose lock could not be read as failed, because it keeps its key.
  for (const job::Problem& problem : job.lock_problems) {
    if (problem.server_index == index) failure = problem.failure;
  }

  for (const auto& [slot, target] : targets) {
    const job::Lock& lock = lock_of_slot(job, slot);
    const std::optional<store::LockStatus>& status = lock.servers[index].status;
    if (!lock.status || !status || (!status->exists && status->pause)) continue;

    // Also sends the script to a server without the key, which may have got it in the meantime.
    const core::LockValue& value = status->exists ? status->value : lock.status->value;
    const bool is_covered = target.covers(value);
    if (by && is_covered) {
      replace_token(lock, value, *by);
    } else if (by || is_covered) {
      remove(job, lock, value);
    }
  }
}

void BreakUpdate::replace_token(const job::Lock& lock, const core::LockValue& value,
                                const core::Origin& by) {
  // Keeps the token of this user's first --break, whose time decides when a repetition is due.
  if (value.kind == core::LockValue::Kind::broken && value.origin.user == by.user) return;

  send(store::replace_token_command(lock.key, value, by),
       [this, &lock, &value](const redis::Reply& reply) { on_reply(reply, lock, value); });
}

void BreakUpdate::remove(const job::Job& job, const job::Lock& lock, const core::LockValue& value) {
  const auto slot = lock.slot > 0 ? std::optional<std::size_t>(lock.slot - 1) : std::nullopt;
  send(store::delete_and_notify_command(lock.key, job.key, value, slot),
       [this, &lock, &value](const redis::Reply& reply) {
         if (!redis::needs_fewer_keys(reply) && !redis::rejects_script_or_keys(reply.text))
           return on_reply(reply, lock, value);
         // Deletes the key without a notification. The waiters find out by polling.
         send(store::delete_command(lock.key, value),
              [this, &lock, &value](const redis::Reply& next) { on_reply(next, lock, value); });
       });
}

void BreakUpdate::on_reply(const redis::Reply& reply, const job::Lock& lock,
                           const core::LockValue& value) {
  using store::ScriptCode;
  const std::optional<ScriptCode> code = store::code_of(reply);
  if (!code) failure = redis::classify_unexpected(reply);
  if (code && code != ScriptCode::ok && code != ScriptCode::not_found) changed.insert(lock.slot);

  if (code != ScriptCode::ok || value.kind != core::LockValue::Kind::running) return;
  // Records the break in the histories of both NAME#N and NAME: the key may be a job or a slot.
  record_break(lock.key, value);
  if (const auto slot = store::split_slot(lock.key)) record_break(slot->first, value);
}

void BreakUpdate::record_break(const LockKey& key, const core::LockValue& value) {
  const std::string by = os::user_name() + "@" + os::host_name();
  for (const redis::Command& command : store::record_break_commands(key, value, by)) {
    send(command, [this](const redis::Reply& reply) {
      if (reply.kind != redis::Reply::Kind::error || redis::is_key_denied(reply.text)) return;
      history_error = redis::server_error_text(reply.text);
    });
  }
}

}  // namespace redlock::admin
