// How long a check with --remind waits for unavailable servers, so that a restart or a failover
// causes no mail. The check repeats the step that has failed; all steps share one deadline.
#pragma once

#include <cstddef>
#include <set>
#include <vector>

#include "client/batch_client.h"
#include "client/notice_vote.h"
#include "config/config.h"
#include "job/problem.h"

namespace redlock::monitor {

/// The check waits for every server, because it would report even one that a quorum can do without.
class OutageWait {
 public:
  /// Starts the time, and sets the timeout of `client`. Both arguments must outlive this object.
  OutageWait(const config::Config& config, client::BatchClient& client);

  /// These return false if the result of the step is final. Otherwise they wait and return true.
  /// Before a reading, which can take megabytes, only the missing servers are polled meanwhile.
  bool before_reading_again(const job::Problems& problems);
  bool before_voting_again(const std::vector<client::NoticeVote>& votes);

 private:
  std::set<std::size_t> poll(const std::set<std::size_t>& missing);
  bool sleep();
  void set_timeout(Duration remaining);

  const config::Config& config_;
  client::BatchClient& client_;
  const TimePoint started_;
  const TimePoint deadline_;
};

}  // namespace redlock::monitor
