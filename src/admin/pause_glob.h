// --pause and --resume with an operand that contains * or ?.
#pragma once

#include <optional>

#include "base/log.h"
#include "client/batch_client.h"
#include "config/config.h"
#include "job/job.h"
#include "store/token.h"

namespace redlock::admin {

/// Whether the servers prove that `job` has run. A pause does not, and a forgotten job has not.
bool has_ever_run(const job::Job& job);

/// Pauses the jobs that match the glob as `origin`, or resumes them if there is no `origin`.
/// `literal` is the job whose name is the glob, and has not run. Returns the exit status: 0 if all
/// jobs were found and a quorum has confirmed each update, 1 if no job matches.
int change_matching_pauses(const config::Config& config, client::BatchClient& client,
                           const job::Job& literal, const std::optional<store::Holder>& origin,
                           Log& log);

}  // namespace redlock::admin
