// --check: checks each configured server, and the server list as a whole. Also declares its steps.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/log.h"
#include "check/findings.h"
#include "client/batch_client.h"
#include "config/config.h"

namespace redlock::check {

/// Prints the findings to stdout. Returns the exit status: 0 if no check fails, 69, 77 or 78
/// without a quorum, 69 if each failure is an unavailable server or an incomplete check,
/// otherwise 78. Leaves no keys on the servers.
int check_servers(const config::Config& config, client::BatchClient& client, Log& log);

/// Queries each address of the host in `url`, which `client` must have queried before as the server
/// `index`. Returns nullopt if they lead to at most one master, or to one cluster.
std::optional<Finding> check_addresses(const redis::Url& url, std::size_t index,
                                       client::BatchClient& client);

/// Performs trial runs on `master`, which must own `scratch_key`, and returns the first problem or
/// nullopt. With `has_record`, some have an occurrence, except with --slots. Each trial uses new
/// keys in that hash slot, so concurrent trials are independent. The keys are deleted afterwards;
/// the finding says so if that has failed.
std::optional<Finding> run_trial(const config::Config& config, client::BatchClient& client,
                                 const client::ServerResult& master, const LockKey& scratch_key,
                                 bool has_record);

/// Warns of each job that is paused on only some servers, and of each master on which the bounded
/// search is incomplete. `masters` are the reachable ones.
std::vector<Finding> check_pauses(const config::Config& config, client::BatchClient& client,
                                  const client::ServerNodes& masters, Log& log);

/// The findings about one server.
struct ServerFindings {
  std::string server;
  std::string summary = {};
  std::vector<Finding> findings = {};
};

/// Prints the findings to stdout. `list` has those about the list of servers as a whole.
void print_findings(const config::Config& config, const std::vector<ServerFindings>& servers,
                    const std::vector<Finding>& list);

}  // namespace redlock::check
