// --check: examines every server of the list, and the list as a whole.
#pragma once

#include "base/log.h"
#include "config/config.h"
#include "redis/survey.h"

namespace redlock::inspect {

/// Shows on stdout what is good, doubtful and wrong, with the remedy. Returns the exit status: 0 if
/// nothing is wrong, 78 otherwise, 69 if there is no quorum. Leaves nothing on the servers.
int check_servers(const config::Config& config, redis::Survey& survey, Log& log);

}  // namespace redlock::inspect
