// For --check: executes the scripts of real runs on scratch keys, and verifies the replies.
#pragma once

#include <cstddef>
#include <optional>
#include <string_view>

#include "base/strong.h"
#include "config/config.h"
#include "inspect/findings.h"
#include "redis/lease_scripts.h"
#include "redis/query_client.h"

namespace redlock::inspect {

/// The name of the lock on which --check tests the permissions. The names of its other scratch
/// locks start with it.
inline constexpr std::string_view kScratchName = "redlock-run --check";

/// What one master is known to accept for the scratch lock `key`.
struct TrialOptions {
  LockKey key;
  redis::HistoryKey history = redis::HistoryKey::standard;
  redis::PauseCheck pause = redis::PauseCheck::read;
  /// Whether to include runs with an occurrence. Ignored with --slots.
  bool occurrences = true;
  bool archives = true;
};

/// Blocks until the runs on `master`, which must own `options.key`, have ended. They use new keys
/// in the same hash slot, so concurrent trials are independent. Returns the first problem, or
/// nullopt. The keys are deleted; the finding says so if that has failed.
std::optional<Finding> run_trial(const config::Config& config, redis::QueryClient& client,
                                 const redis::ServerResult& master, const TrialOptions& options);

}  // namespace redlock::inspect
