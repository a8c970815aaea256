#include "client/notice_vote.h"

#include <algorithm>
#include <chrono>
#include <list>
#include <optional>

#include "base/wall_time.h"
#include "core/incident.h"

namespace redlock::client {
namespace {

/// Follows the reporter in a copy: a notice that was restored on a server that lacked it.
constexpr char kCopySuffix = '+';
/// Processes that cron starts in the same minute can reach the servers in different orders.
constexpr Seconds kSimultaneous = std::chrono::minutes(1);

using Requests = std::vector<store::NoticeRequest>;
/// The requests for each server, by its index.
using RequestsByServer = std::vector<Requests>;

struct NoticeReply {
  /// The reporter that the server has named, without kCopySuffix; nullopt after an error.
  std::optional<store::Reporter> reporter = {};
  bool is_copy = false;
  std::optional<redis::Failure> error = {};
};

class NoticeUpdate : public Pipeline {
 public:
  NoticeUpdate(const RequestsByServer& requests, std::size_t index)
      : Pipeline(Routing::follow), replies(requests[index].size()) {
    for (std::size_t i = 0; i < replies.size(); ++i) {
      send(store::notice_command(requests[index][i]),
           [&own = replies[i]](const redis::Reply& reply) {
             own.reporter = store::parse_reporter(reply);
             if (!own.reporter) own.error = redis::classify_unexpected(reply);
             own.is_copy = own.reporter && own.reporter->run.ends_with(kCopySuffix);
             if (own.is_copy) own.reporter->run.pop_back();
           });
    }
  }

  /// One for each request.
  std::vector<NoticeReply> replies;
};

/// The request that replaces the reporter and the quiet period of the cause in `request`. Its
/// `since` makes the script ignore the stored period.
store::NoticeRequest correction_of(const store::NoticeRequest& request,
                                   const store::Reporter& reporter) {
  return {.key = request.key,
          .notice = {.cause = request.notice.cause, .time = request.notice.time},
          .candidate = reporter,
          .since = kEndOfTime};
}

/// Whether some server has taken `candidate`, and the others have only copies of earlier notices.
/// Every server has then lost its data since the last report.
bool has_only_copies(const std::list<NoticeUpdate>& updates, std::size_t position,
                     const store::Reporter& candidate) {
  bool is_taken = false;
  for (const NoticeUpdate& update : updates) {
    const NoticeReply& reply = update.replies[position];
    if (!reply.reporter || reply.is_copy) continue;
    if (reply.reporter != candidate) return false;
    is_taken = true;
  }
  return is_taken;
}

/// See NoticeVote::lacking. All processes must use the same length for the quiet period.
std::map<std::size_t, std::string> lacking_servers(const std::list<NoticeUpdate>& updates,
                                                   std::size_t position,
                                                   const store::Reporter& candidate) {
  std::map<std::size_t, std::string> servers;
  bool has_earlier = false;
  for (const NoticeUpdate& update : updates) {
    const std::optional<store::Reporter>& reporter = update.replies[position].reporter;
    if (reporter == candidate) servers[update.server_index] = update.server;
    if (reporter && reporter->quiet_until < candidate.quiet_until - kSimultaneous)
      has_earlier = true;
  }

  if (!has_earlier) servers.clear();
  return servers;
}

}  // namespace

std::vector<NoticeVote> vote_on_notices(BatchClient& client, const Requests& requests,
                                        std::size_t servers, const std::set<std::size_t>& failing,
                                        const std::set<std::size_t>& excluded) {
  std::set<std::size_t> asked = client.all_servers();
  for (const std::size_t server : excluded) asked.erase(server);
  const std::list<NoticeUpdate> updates =
      client.query_servers<NoticeUpdate>(asked, Scope::one, RequestsByServer(servers, requests));

  std::vector<NoticeVote> votes(requests.size());
  RequestsByServer corrections(servers);
  for (std::size_t i = 0; i < requests.size(); ++i) {
    const store::Reporter& candidate = requests[i].candidate;

    std::vector<std::optional<store::Reporter>> replies;
    for (const NoticeUpdate& update : updates) {
      const NoticeReply& reply = update.replies[i];
      const bool is_failing = failing.contains(update.server_index);
      if (reply.reporter || !is_failing) replies.push_back(reply.reporter);

      const std::optional<redis::Failure>& failure = reply.error ? reply.error : update.failure;
      if (!failure) continue;
      votes[i].errors[update.server_index] = update.server + ": " + failure->reason;
      if (!is_failing && is_outage(*failure)) votes[i].has_outage = true;
    }

    const auto failures =
        static_cast<std::size_t>(std::count(replies.begin(), replies.end(), std::nullopt));
    votes[i].is_stored = failures < std::min(replies.size(), core::quorum_of(servers));
    votes[i].lacking = lacking_servers(updates, i, candidate);

    const store::Reporter reporter = has_only_copies(updates, i, candidate)
                                         ? candidate
                                         : core::select_reporter(candidate, replies, servers);
    votes[i].is_reporter = reporter == candidate;

    // The reporter overwrites the copies. Any other process replaces its candidate with a copy
    // wherever that was stored, for example on a restarted server. Otherwise the quiet periods of
    // the servers would end at different times, and possibly no process would win a quorum again.
    store::Reporter stored = reporter;
    if (!votes[i].is_reporter) stored.run += kCopySuffix;
    for (const NoticeUpdate& update : updates) {
      const NoticeReply& reply = update.replies[i];
      const bool has_candidate = reply.reporter == candidate;
      const bool needs_correction = votes[i].is_reporter ? reply.is_copy : has_candidate;
      if (needs_correction)
        corrections[update.server_index].push_back(correction_of(requests[i], stored));
    }
  }

  if (!std::ranges::all_of(corrections, &Requests::empty))
    client.query<NoticeUpdate>(Scope::one, corrections);
  return votes;
}

}  // namespace redlock::client
