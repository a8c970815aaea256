// Running an occurrence once: reading its record, and recording our start and its result.
//
// Every acquire of an attempt reads the record. A single server records the start in the same
// request. Several servers record it with a renewal after the vote, so that a lost vote leaves
// nothing behind and any one copy of a start counts. The next holder's quorum intersects ours, and
// acquires each key after we have lost it, so it reads that start: invariant (8).
//
// A release carries the result, or cancels a start whose COMMAND was not executed.
#include <algorithm>

#include "core/exhaustion.h"
#include "core/lease.h"

namespace redlock::core {

void Lease::add_occurrence(Request& request, const ServerState& server) const {
  Start own{.run = config_.id, .attempt = attempt_};
  if (request.kind == RequestKind::release) {
    request.notifies_all = ends_occurrence(server);
    const bool follows_start = server.pending && server.pending->records;
    if (!needs_record(server) && !follows_start) return;
    own.state = Start::State::cancelled;
    request.start = result_.value_or(own);
  } else if (state_ == State::acquiring) {
    // Once granted, the lease must not depend on the record.
    request.reads_starts = request.kind == RequestKind::acquire;
    // A run without attempts must not take the lock even briefly, or other runs would be refused.
    if (!ignores_server_counts_) request.max_starts = config_.max_starts;
    request.reads_only = request.reads_starts && is_late();
    if (!request.reads_starts || (servers_.size() == 1 && !request.reads_only)) request.start = own;
  }
}

bool Lease::ends_occurrence(const ServerState& server) const {
  // The last attempt may have died without notifying them.
  if (!result_) return last_refusal_ == Refusal::exhausted;
  if (result_->state == Start::State::succeeded) return !server.has_result;
  return other_starts().size() + 1 == config_.max_starts;
}

void Lease::read_starts(ServerState& server, const PendingRequest& request,
                        const Outcome& outcome) {
  const bool granted_or_ending =
      state_ == State::held || state_ == State::lost || state_ == State::releasing;
  if (!outcome.starts || granted_or_ending) return;
  const Starts& starts = *outcome.starts;
  // A queue entry or a reservation outlives a reconnect. It must be handed over if this reply ends
  // the wait without the lock.
  if (ticket_ > 0) server.in_queue = true;
  server.may_have_start = std::ranges::any_of(starts, [this](const Start& start) {
    return start.run == config_.id && start.state == Start::State::running;
  });
  if (request.attempt == attempt_) server.starts = starts;
  // A success stays true, so one copy is enough, even in the reply to an earlier attempt.
  if (const Start* const success = find_success(starts)) {
    server.has_result = true;
    if (!result_) result_ = *success;
  }
}

Starts Lease::other_starts() const {
  Starts all;
  if (result_) all.push_back(*result_);
  for (const ServerState& server : servers_) {
    if (server.starts) merge(all, *server.starts);
  }
  std::erase_if(all,
                [this](const Start& start) { return !start.counts() || start.run == config_.id; });
  return all;
}

std::size_t Lease::records_read() const {
  return count_servers([](const ServerState& server) { return server.starts.has_value(); });
}

/// Servers that have lost their data can form a quorum, so the others get the node timeout to
/// report a success. If COMMAND cannot start anyway, the wait is short and ends well within --wait.
bool Lease::waits_for_records() {
  if (!result_ && records_read() < quorum()) return false;
  const Duration limit = result_ || is_held() ? std::min(max_linger(), (give_up_at_ - now_) / 2)
                                              : config_.timing.node_timeout;
  records_until_ = std::min(records_until_, now_ + limit);
  return now_ < records_until_ &&
         std::ranges::any_of(
             servers_,
             [](const ServerState& server) { return !server.replied && !server.report.overdue; });
}

/// An attempt that has won the vote may exceed --wait, to read the remaining records and then
/// record its start. Skipping the records could repeat the job, and giving up would miss it.
TimePoint Lease::attempt_deadline() const {
  if (records_until_.is_never() || grant_count() < quorum()) return give_up_at_;
  return std::max(give_up_at_, records_until_ + config_.timing.node_timeout);
}

bool Lease::is_exhausted() const {
  if (config_.max_starts == 0) return false;
  std::vector<std::string> holders;
  if (grant_count() < quorum() && !is_free_too_late()) {
    // A pause hides the holder.
    if (records_read() < quorum() || paused_count() > 0) return false;
    for (const ServerState& server : servers_) {
      if (server.replied) holders.push_back(server.report.holder.id);
    }
  }
  return core::is_exhausted(other_starts(), config_.max_starts, holders);
}

bool Lease::awaits_unfinished_start() const {
  return is_after_outage() &&
         std::ranges::count(other_starts(), Start::State::running, &Start::state) > 0;
}

bool Lease::is_free_too_late() const {
  return is_late_attempt() && count_servers(&ServerState::was_free) >= quorum() &&
         !other_holder_outlasts_ttl();
}

bool Lease::is_held_too_late() const {
  return is_late_attempt() && is_held() && !is_held_for_occurrence() && !awaits_start_of_holder();
}

bool Lease::is_held_for_occurrence() const {
  return last_held_ && std::ranges::count(other_starts(), last_held_->holder.id, &Start::run) > 0;
}

bool Lease::awaits_start_of_holder() const {
  if (!config_.once || !last_held_ || is_held_for_occurrence()) return false;
  const KeyHolder& holder = last_held_->holder;
  const bool reserved =
      holder.notifies_next && !holder.is_running && !holder.is_retained && !holder.is_pause;
  // A single server records the start together with the key.
  if (!reserved && !(holder.is_running && servers_.size() > 1)) return false;
  if (is_after_outage()) return true;
  // The holder may wait for the records of slow servers, and then sends one more request.
  const Duration limit = config_.timing.node_timeout * 2;
  return now_ < first_held_at_ + limit &&
         std::ranges::none_of(
             servers_,
             [&holder, limit](const ServerState& server) {
               const std::optional<PastRun>& run = server.previous_run;
               return run && holder.id.starts_with(run->id) && run->age >= limit;
             });
}

void Lease::set_own_result(const Verdict& verdict) {
  // Another host may be able to execute COMMAND, so this start is cancelled instead.
  if (verdict.ending == Ending::not_executable || verdict.ending == Ending::not_started) return;
  result_ = {.run = config_.id,
             .attempt = attempt_,
             .state = verdict.is_success() ? Start::State::succeeded : Start::State::failed,
             .result = result_name(verdict),
             .value = verdict.value};
}

/// A result goes to all servers, which also repairs those that have lost or missed a success.
bool Lease::needs_record(const ServerState& server) const {
  return result_ ? !server.has_result : server.may_have_start;
}

void Lease::confirm_record(ServerState& server, const PendingRequest& request) {
  if (request.records == Start::State::running) {
    server.has_start = true;
  } else if (request.records == Start::State::cancelled) {
    server.may_have_start = false;
  } else if (request.records) {
    server.has_result = true;
  }
}

bool Lease::is_result_recorded() const {
  return !end_ || !result_ || count_servers(&ServerState::has_result) >= quorum();
}

}  // namespace redlock::core
