// For --check: executes the scripts of real runs on scratch keys, and verifies the replies.
#pragma once

#include <optional>

#include "base/strong.h"
#include "check/findings.h"
#include "client/batch_client.h"
#include "config/config.h"

namespace redlock::check {

/// Performs trial runs on `master`, which must own `scratch_key`, and returns the first problem or
/// nullopt. With `has_record`, some have an occurrence, except with --slots. Each trial uses new
/// keys in that hash slot, so concurrent trials are independent. The keys are deleted afterwards;
/// the finding says so if that has failed.
std::optional<Finding> run_trial(const config::Config& config, client::BatchClient& client,
                                 const client::ServerResult& master, const LockKey& scratch_key,
                                 bool has_record);

}  // namespace redlock::check
