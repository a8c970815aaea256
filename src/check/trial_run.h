// For --check: executes the scripts of real runs on scratch keys, and verifies the replies.
#pragma once

#include <optional>

#include "base/strong.h"
#include "check/findings.h"
#include "client/batch_client.h"
#include "config/config.h"
#include "store/lease_scripts.h"

namespace redlock::check {

/// The scratch lock `key` of a trial, and the optional keys that the master is known to accept.
struct TrialOptions {
  LockKey key;
  store::HistoryKey history = store::HistoryKey::standard;
  store::PauseCheck pause = store::PauseCheck::read;
  /// Whether to include runs with an occurrence. Ignored with --slots.
  bool occurrences = true;
  bool archives = true;
};

/// Performs trial runs on `master`, which must own `options.key`, and returns the first problem or
/// nullopt. Each trial uses new keys in that hash slot, so concurrent trials are independent. The
/// keys are deleted afterwards; the finding says so if that has failed.
std::optional<Finding> run_trial(const config::Config& config, client::BatchClient& client,
                                 const client::ServerResult& master, TrialOptions options);

}  // namespace redlock::check
