// Describes the holder of a lock.
#pragma once

#include <string>
#include <vector>

#include "base/json.h"
#include "base/strong.h"
#include "base/time.h"
#include "core/lease.h"
#include "core/lock_value.h"
#include "store/pause.h"

namespace redlock::render {

/// Whether the text says when the lease ends. A renewal makes that wrong within seconds.
enum class LeaseEnd { shown, omitted };

/// The last known holder of the lock and the remaining time: "held by web-07 (pid 4242) for 12m,
/// lease ends in 21.3s". With several slots, describes the one that expires first.
std::string holder_text(const core::Lease& lease, const std::vector<LockKey>& slot_keys,
                        TimePoint now, LeaseEnd end = LeaseEnd::shown);
/// Describes the holder of `key`, which has `value` and expires in `left`.
std::string holder_text(const core::LockValue& value, Duration left, const LockKey& key,
                        LeaseEnd end = LeaseEnd::shown);

/// Returns "alice on web-07", or only the host if no user is stored.
std::string user_and_host(const core::Origin& origin);
/// Returns "; note: TEXT" or "". It must end a message, so that TEXT cannot pass for another part.
std::string note_suffix(const core::Origin& origin);

/// Returns "paused by alice on web-07 until 2026-12-25 06:00:00 (7h59m left); note: maintenance".
std::string pause_text(const store::Pause& pause);
/// `pause` as a JSON object: user, host, since, and the nullable until, ends_in_ms and note.
JsonObject pause_json(const store::Pause& pause);

/// `removed with --break by USER@HOST`. `by` must be printable, and is empty if unknown.
std::string break_text(const std::string& by);

}  // namespace redlock::render
