// The output of --check, as text or JSON.
#pragma once

#include <string>
#include <vector>

#include "check/findings.h"
#include "config/config.h"

namespace redlock::check {

/// The findings about one server.
struct ServerFindings {
  std::string server;
  std::string summary = {};
  std::vector<Finding> findings = {};
};

/// Writes to stdout. `list`: the findings about the list of servers as a whole.
void print_findings(const config::Config& config, const std::vector<ServerFindings>& servers,
                    const std::vector<Finding>& list);

}  // namespace redlock::check
