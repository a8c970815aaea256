#include "client/notice_vote.h"

#include <algorithm>
#include <limits>
#include <list>
#include <optional>
#include <utility>

#include "core/incident.h"

namespace redlock::client {
namespace {

class NoticeUpdate : public Pipeline {
 public:
  NoticeUpdate(const std::vector<store::NoticeRequest>& requests, std::size_t /*index*/)
      : Pipeline(Routing::follow), reporters(requests.size()), errors(requests.size()) {
    for (std::size_t i = 0; i < requests.size(); ++i) {
      send(store::notice_command(requests[i]), [this, i](const redis::Reply& reply) {
        reporters[i] = store::parse_reporter(reply);
        if (!reporters[i]) errors[i] = redis::classify_unexpected(reply);
      });
    }
  }

  /// For each request, the reporter that this server has named, or the error that it has returned.
  std::vector<std::optional<store::Reporter>> reporters;
  std::vector<std::optional<redis::Failure>> errors;
};

/// The request that replaces the reporter and the quiet period of the cause in `request`. Its
/// `since` makes the script ignore the stored period.
store::NoticeRequest correction_of(const store::NoticeRequest& request,
                                   const store::Reporter& reporter) {
  return {.key = request.key,
          .notice = {.cause = request.notice.cause, .time = request.notice.time},
          .candidate = reporter,
          .since = std::numeric_limits<std::int64_t>::max()};
}

}  // namespace

std::vector<NoticeVote> vote_on_notices(BatchClient& client,
                                        const std::vector<store::NoticeRequest>& requests,
                                        std::size_t servers, const std::set<std::size_t>& failing) {
  const std::list<NoticeUpdate> updates = client.query<NoticeUpdate>(Scope::one, requests);
  std::vector<NoticeVote> votes(requests.size());
  std::vector<store::NoticeRequest> corrections;
  for (std::size_t i = 0; i < requests.size(); ++i) {
    const store::Reporter& candidate = requests[i].candidate;
    std::vector<std::optional<store::Reporter>> replies;
    bool is_stored = false;
    for (const NoticeUpdate& update : updates) {
      const std::optional<store::Reporter>& reply = update.reporters[i];
      if (reply || !failing.contains(update.server_index)) replies.push_back(reply);
      is_stored = is_stored || reply;
      if (const auto& failure = update.errors[i] ? update.errors[i] : update.failure)
        votes[i].error = update.server + ": " + failure->reason;
    }
    const auto failures = std::count(replies.begin(), replies.end(), std::nullopt);
    if (is_stored && std::cmp_less(failures, core::quorum_of(servers))) votes[i].error.clear();
    const store::Reporter reporter = core::select_reporter(candidate, replies, servers);
    votes[i].is_reporter = reporter == candidate;
    // If another process is the reporter, overwrite our candidate on the servers that took it, as
    // after a restart. If quiet periods ended at different times, nobody might win a quorum again.
    if (reporter != candidate && std::ranges::count(replies, std::optional(candidate)) > 0)
      corrections.push_back(correction_of(requests[i], reporter));
  }
  if (!corrections.empty()) client.query<NoticeUpdate>(Scope::one, corrections);
  return votes;
}

}  // namespace redlock::client
