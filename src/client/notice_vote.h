// Stores notices on the servers, which decide whether this process is the one that reports each.
#pragma once

#include <cstddef>
#include <set>
#include <string>
#include <vector>

#include "client/batch_client.h"
#include "store/incident_notices.h"

namespace redlock::client {

struct NoticeVote {
  /// The candidate of the request has to report the notice. Also true if no server has replied.
  bool is_reporter = true;
  /// "SERVER: REASON" if all servers, or a quorum, have failed to store the notice; otherwise
  /// empty.
  std::string error = {};
};

/// Returns one vote for each request; see core::select_reporter() for the rule and for `servers`.
/// `failing` has the indexes of servers that have just failed. If they fail again, they count as
/// not asked, so that a server that is down does not vote for every candidate.
std::vector<NoticeVote> vote_on_notices(BatchClient& client,
                                        const std::vector<store::NoticeRequest>& requests,
                                        std::size_t servers,
                                        const std::set<std::size_t>& failing = {});

}  // namespace redlock::client
