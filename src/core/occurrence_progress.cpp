#include "core/occurrence_progress.h"

namespace redlock::core {

void OccurrenceProgress::add_to_vote(const LeaseContext& context, Request& request) const {
  if (!context.config.once) return;
  const bool is_acquire = request.kind == RequestKind::acquire;
  request.reads_starts = is_acquire;
  request.reads_only = is_acquire && context.is_late();
  // Have the server refuse the lock if --attempts is used up: even a brief hold blocks other runs.
  if (!ignores_server_counts_) request.max_starts = context.config.max_starts;

  const bool records_start = !is_acquire || (context.servers.size() == 1 && !request.reads_only);
  if (records_start) request.start = {.run = context.config.id, .attempt = request.attempt};
}

void OccurrenceProgress::add_to_release(const LeaseContext& context, std::size_t server,
                                        Request& request) const {
  if (!context.config.once) return;

  // Notify all waiters once the occurrence has succeeded or used up --attempts. In the latter case,
  // even a run that did not start does so, because the last run may have died before its release.
  const bool has_succeeded = result_ && result_->state == Start::State::succeeded;
  request.notifies_all = has_succeeded ? !has_result_[server] : is_exhausted_;

  const std::optional<PendingRequest>& pending = context.servers[server].pending();
  const bool follows_start = pending && pending->start_state;
  if (!needs_record(context, server) && !follows_start) return;
  request.start = result_.value_or(Start{
      .run = context.config.id, .attempt = context.attempt, .state = Start::State::cancelled});
}

void OccurrenceProgress::read_record(LeaseContext& context, std::size_t server,
                                     const Starts& starts) {
  const auto is_our_start = [&](const Start& start) {
    return start.run == context.config.id && start.state == Start::State::running;
  };
  context.servers[server].on_record_read(std::ranges::any_of(starts, is_our_start));

  // Accept a success from a single server, even in a reply to an earlier attempt: it is final.
  if (const Start* const success = find_success(starts)) {
    has_result_[server] = true;
    if (!result_) result_ = *success;
  }
}

void OccurrenceProgress::confirm_release(const CompletedRequest& reply) {
  const std::optional<Start::State>& stored = reply.request.start_state;
  if (stored && stored != Start::State::cancelled) has_result_[reply.server] = true;
}

void OccurrenceProgress::finish_start(const LeaseContext& context, const AttemptReplies& replies,
                                      const Verdict& verdict) {
  if (!context.config.once) return;
  // Set no result if COMMAND was not executed: the start is cancelled, and another host may try.
  if (verdict.ending == Ending::not_executable || verdict.ending == Ending::not_started) return;

  result_ = {.run = context.config.id,
             .attempt = context.attempt,
             .state = verdict.is_success() ? Start::State::succeeded : Start::State::failed,
             .result = result_name(verdict),
             .value = verdict.value};
  is_exhausted_ = other_starts(context, replies).size() + 1 == context.config.max_starts;
}

Starts OccurrenceProgress::other_starts(const LeaseContext& context,
                                        const AttemptReplies& replies) const {
  Starts all = replies.starts(result_ ? Starts{*result_} : Starts());
  std::erase_if(
      all, [&](const Start& start) { return !start.counts() || start.run == context.config.id; });
  return all;
}

bool OccurrenceProgress::has_new_holder(const LeaseContext& context,
                                        const AttemptReplies& replies) const {
  return std::ranges::any_of(other_starts(context, replies), [&](const Start& start) {
    const auto known = std::ranges::find(known_starts_, start.run, &Start::run);
    const bool is_new = known == known_starts_.end() || known->attempt < start.attempt;
    return is_new && start.state == Start::State::running &&
           replies.holder_count(context, start.run) > 0;
  });
}

/// A result goes to every server that lacks it, which also restores a lost or missed success.
bool OccurrenceProgress::needs_record(const LeaseContext& context, std::size_t server) const {
  return result_ ? !has_result_[server] : context.servers[server].may_have_start();
}

bool OccurrenceProgress::is_result_recorded(const LeaseContext& context) const {
  const std::size_t copies = context.count([this](std::size_t i) { return has_result_[i]; });
  return !result_ || copies >= context.quorum();
}

}  // namespace redlock::core
