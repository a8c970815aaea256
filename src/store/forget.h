// The commands with which --forget deletes a job, or cancels the starts of one occurrence.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/strong.h"
#include "core/occurrence.h"
#include "redis/reply.h"
#include "store/keys.h"

namespace redlock::store {

/// Deletes the occurrence record of the lock `key`. The ScriptCode of the reply is `ok`,
/// `not_found`, or `held` if nothing was deleted because a run has acquired the lock.
redis::Command forget_record_command(const LockKey& key);
/// Deletes one archive of the lock `key`; `number` is counted from 0. The ScriptCode is `ok` if it
/// existed.
redis::Command forget_archive_command(const LockKey& key, std::uint32_t number);
/// Deletes the runs in a history. It keeps at least `fence` as the largest recorded fencing token,
/// so that readers do not infer a run from the counter. The ScriptCode is `ok`.
redis::Command forget_history_command(const LockKey& key, HistoryKey which, std::uint64_t fence);

/// A key that stores the starts of an occurrence.
enum class StartsKey { record, archive };
/// The name of that key for the occurrence `id` of the lock `key`.
std::string starts_key(const LockKey& key, std::string_view id, StartsKey which);
/// Stores `starts`, which have been read from the servers, as cancelled. The ScriptCode is `ok`
/// unless the key contains something other than a record.
redis::Command cancel_starts_command(const LockKey& key, std::string_view id, StartsKey which,
                                     const core::Starts& starts);

}  // namespace redlock::store
