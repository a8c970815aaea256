// The options that say which servers there are, as whom to speak to them, and whom to believe.
#pragma once

#include "cli/given_options.h"
#include "cli/options.h"

namespace redlock::cli {

/// Fills in `servers` and what belongs to them. Mistakes are left in `values`. A password file is
/// read, so that a wrong name is told before anything is touched.
void read_servers(GivenOptions& values, config::Config& options);

}  // namespace redlock::cli
