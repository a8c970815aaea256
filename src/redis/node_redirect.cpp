// The node's part of Redis Cluster: a request that was not executed here is sent elsewhere.
#include <algorithm>
#include <utility>

#include "redis/error_reply.h"
#include "redis/node.h"

namespace redlock::redis {
namespace {

/// After more redirections in a row, the nodes of the cluster evidently disagree.
constexpr int kRedirectionsMost = 5;

/// Whether the node is cut off from its cluster. With cluster-allow-reads-when-down scripts start
/// all the same, and fail with an error of their own.
bool is_cut_off(std::string_view error) {
  return error.starts_with("CLUSTERDOWN") || error.starts_with("NOREPLICAS") ||
         error.find("while the cluster is down") != std::string_view::npos;
}

/// While a slot is being migrated, a request fails (TRYAGAIN) unless all its keys are on one node.
/// Reduces `request` to fewer keys; returns false if that is not possible.
bool drop_a_key(Request& request) {
  if (request.kind == core::RequestKind::renew) {
    return std::exchange(request.fence, {}) != FencingToken();
  }
  if (std::exchange(request.hand_over, false)) return true;
  if (request.history == HistoryKey::none || request.history_only) return false;
  if (request.kind == core::RequestKind::release) {
    request.history_only = true;
  } else {
    request.history = HistoryKey::none;
  }
  return true;
}

}  // namespace

/// Where to send a request that was not executed here.
std::optional<Redirect> Node::way_out(const Reply& reply) {
  const Endpoint& here = session_->endpoint();
  if (auto redirect = parse_redirect(reply, here)) return redirect;
  if (reply.kind != Reply::Kind::error) return std::nullopt;
  if (!is_cut_off(reply.text)) return std::nullopt;
  // The other nodes may have a new owner for the slot by now.
  cluster_.avoid(here);
  useless_.push_back(here);
  for (const Endpoint& other : cluster_.in_order()) {
    const bool known = std::find(useless_.begin(), useless_.end(), other) != useless_.end();
    if (!known) return Redirect{.to = other, .guessed = true};
  }
  return std::nullopt;
}

/// Sends a request whose keys have changed. It starts without ASKING, because an earlier ASK says
/// nothing about these keys.
void Node::reroute(const Request& request) {
  redirect_ = Redirect{.to = session_->endpoint(), .guessed = true};
  redirected_.push_back(request);
  redirections_ = 0;
}

/// If the request was not executed here, or only in part, queues it again and returns true.
bool Node::is_redirected(Request request, const Reply& reply) {
  if (std::optional<Redirect> redirect = way_out(reply)) {
    redirect_ = std::move(redirect);
    redirected_.push_back(request);
  } else if (reply.text.starts_with("TRYAGAIN") && drop_a_key(request)) {
    reroute(request);
  } else if (request.history_only && reply.kind != Reply::Kind::error) {
    request.history_only = false;
    request.history = HistoryKey::none;
    reroute(request);
  } else {
    return false;
  }
  if (redirect_->nameless_hash_slot) {
    // The answer comes in time: the connection is kept until the last reply.
    session_->command({"CLUSTER", redirect_->once ? "NODES" : "SLOTS"});
    session_->flush();
    expect(redirect_->once ? Question::heir : Question::hash_slots, {});
  }
  if (request.kind == core::RequestKind::queue) expected_.front().redirected = true;
  return true;
}

/// Called when all replies are in, so that nothing that was executed here is sent elsewhere, and
/// nothing overtakes a redirected request.
void Node::follow_redirect() {
  const std::optional<Redirect> redirect = std::exchange(redirect_, std::nullopt);
  leave();
  leads_.clear();
  visiting_ = redirect && redirect->once;
  if (redirect && !redirect->guessed && ++redirections_ > kRedirectionsMost) {
    redirections_ = 0;
    visiting_ = false;
    core::Outcome disagreement = with_reason(
        core::Answer::failed, "the nodes of the cluster do not agree on where the key belongs");
    disagreement.transient = true;
    const core::Outcome outcome =
        unreachable_.reason.empty() ? disagreement : std::exchange(unreachable_, {});
    for (const Request& request : std::exchange(redirected_, {})) {
      sinks_.outcome(request.id, outcome);
    }
  } else if (redirect) {
    leads_ = {redirect->to};
    if (!redirect->once && !redirect->guessed) cluster_.note_owner(redirect->to);
  }
  if (redirected_.empty() && waiting_.empty()) return;
  if (leads_.empty()) return look();
  deadline_ = os::EventLoop::now() + limits_.connect;
  open_next();
}

}  // namespace redlock::redis
