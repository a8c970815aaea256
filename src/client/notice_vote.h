// Stores notices on the servers, which decide whether this process is the one that reports each.
#pragma once

#include <cstddef>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "client/batch_client.h"
#include "store/incident_notices.h"

namespace redlock::client {

struct NoticeVote {
  /// The candidate of the request has to report the notice. Also true if no server has replied.
  bool is_reporter = true;
  /// "SERVER: REASON" for each server that has failed to store the notice, by its index.
  std::map<std::size_t, std::string> errors = {};
  /// The name of each server that has lacked a notice which another has had for over a minute, by
  /// its index. The vote stores the notice there, so only one process learns of that.
  std::map<std::size_t, std::string> lacking = {};
  /// One of the `errors` is new, and may be due to a restart or a failover; see is_outage().
  bool has_outage = false;
  /// False if no server has stored the notice, or if a quorum has failed to.
  bool is_stored = false;
};

/// Returns one vote for each request; see core::select_reporter() for the rule and for `servers`.
/// A notice survives the loss of a server's data, but is reported again once all have lost it.
/// `failing` has the indexes of servers that have just failed. If they fail again, they count as
/// not asked, so that a server that is down does not vote for every candidate. The servers in
/// `excluded` are not asked at all, and must be a minority.
std::vector<NoticeVote> vote_on_notices(BatchClient& client,
                                        const std::vector<store::NoticeRequest>& requests,
                                        std::size_t servers,
                                        const std::set<std::size_t>& failing = {},
                                        const std::set<std::size_t>& excluded = {});

}  // namespace redlock::client
