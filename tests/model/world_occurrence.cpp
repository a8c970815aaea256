// The start and end of COMMAND in runs for an occurrence, and the properties of its record.
#include <algorithm>
#include <bit>
#include <utility>

#include "model/world.h"

namespace redlock::model {
namespace {

bool has_tag(unsigned tags, std::size_t tag) {
  return (tags >> tag & 1U) != 0;
}

void add_tag(std::uint8_t& tags, std::size_t tag) {
  tags = static_cast<std::uint8_t>(tags | 1U << tag);
}

std::uint32_t count_tags(unsigned tags) {
  return static_cast<std::uint32_t>(std::popcount(tags));
}

template <class Predicate>
std::size_t count_sites(const State& state, Predicate predicate) {
  return static_cast<std::size_t>(std::ranges::count_if(state.sites, predicate));
}

}  // namespace

void World::job_actions(const State& state, std::uint8_t index, std::vector<Action>& list) const {
  const Client& client = state.clients[index];
  const auto release = [&](Exit exit) {
    list.push_back({Action::release, index, 0, static_cast<std::uint8_t>(exit)});
  };
  if (client.job == Job::running) {
    release(Exit::success);
    release(Exit::failure);
    if (rules_.survivors && considers_lease_valid(client))
      list.push_back({Action::fork_keeper, index});
    if (!rules_.stops) return;
    release(Exit::stopped);
    release(Exit::hung_up);
    return;
  }
  if (client.job == Job::kept) return release(Exit::survived);

  // The guard starts COMMAND only while the lease is valid.
  const bool valid = considers_lease_valid(client);
  if (valid) list.push_back({Action::start, index});
  if (!valid || rules_.releases_early) release(Exit::none);
  if (state.declines == 0) return;
  list.push_back({Action::decline, index});
  release(Exit::not_executable);
}

void World::start_job(std::uint8_t index) {
  Client& client = state_->clients[index];
  History& history = state_->history;
  client.job = Job::running;
  add_tag(history.started, tag_of(index, client.run));
  if (client.after_success != 0 || history.recorded_in_lease != 0) {
    record_violation(success_final, "COMMAND starts after a success was recorded");
  }
  const std::uint32_t limit = rules_.lease.max_starts;
  if (limit > 0 && count_tags(history.started) > limit) {
    record_violation(starts_limited, "COMMAND starts more often than --attempts allows");
  }
}

void World::decline_job(std::uint8_t index) {
  --state_->declines;
  state_->clients[index].job = Job::none;
  feed(index, {.kind = Input::try_again});
}

void World::end_job(std::uint8_t index, Exit exit) {
  Client& client = state_->clients[index];
  client.job = Job::none;
  state_->clients[1U - index].other_running = 0;
  if (exit == Exit::not_executable) --state_->declines;
  if (exit != Exit::success) return;
  History& history = state_->history;
  add_tag(history.succeeded, tag_of(index, client.run));
  if (rules_.timed && considers_lease_valid(client)) {
    history.lease_left = static_cast<std::int32_t>(summary(client).valid_for - client.age);
  }
}

/// Called when the client begins an attempt.
void World::observe_attempt(std::uint8_t index) {
  Client& client = state_->clients[index];
  const Client& other = state_->clients[1U - index];
  client.after_success = state_->history.recorded;
  client.other_running = rules_.timed && other.job == Job::running;
  clear_votes(index);

  const Duration waited = LeaseText::waited(cache_.lease(client.lease));
  if (rules_.next_time > Duration() && waited > rules_.next_time)
    record_violation(wait_limited, "an attempt begins after the next scheduled time");
}

/// Counts the votes independently of the lease. A single server decides the vote by itself, so
/// observe_record() handles that case.
void World::count_vote(std::uint8_t index, std::uint8_t node, const Message& reply) {
  const Client& client = state_->clients[index];
  const std::uint8_t tag = tag_of(index, client.run);
  const bool vote = reply.kind == Operation::acquire &&
                    reply.reply_code == static_cast<std::uint8_t>(core::ReplyCode::granted) &&
                    reply.attempt == summary(client).attempt &&
                    summary(client).state == core::Lease::State::acquiring;
  if (!vote || has_tag(state_->history.won, tag)) return;
  state_->sites[node].links[index].voted = 1;
  const auto voted = [index](const Site& site) { return site.links[index].voted != 0; };
  if (count_sites(*state_, voted) < quorum()) return;
  add_tag(state_->history.won, tag);
  clear_votes(index);
}

void World::clear_votes(std::uint8_t index) {
  for (Site& site : state_->sites) site.links[index].voted = 0;
}

/// Called after the server has executed a request.
void World::observe_record(const Server& server) {
  History& history = state_->history;
  if (rules_.lease.servers == 1 && server.owner != 0) {
    add_tag(history.won, tag_of(server.owner - 1U, server.run));
  }
  for (std::size_t tag = 0; tag < kTags; ++tag) {
    if (server.record[tag].counts() && !has_tag(history.won, tag)) {
      record_violation(lost_vote_ignored, "a start counts although its run has not won a vote");
    }
  }
  const auto stores = [](const Site& site) { return has_success(site.server.record); };
  if (count_sites(*state_, stores) < quorum()) return;
  history.recorded = 1;
  if (std::exchange(history.lease_left, 0) > 0) history.recorded_in_lease = 1;
}

void World::check_refusal(std::uint8_t index, core::Refusal why) {
  const History& history = state_->history;
  if (why == core::Refusal::already_done && history.succeeded == 0) {
    record_violation(done_accurate, "already_done is reported, but COMMAND has not succeeded");
  }
  if (why != core::Refusal::exhausted) return;
  // A recorded start also counts if its cancellation is lost or late.
  const bool punctual = rules_.timed && state_->faulted == 0 && state_->delays == rules_.delays &&
                        state_->pauses == rules_.pauses;
  const unsigned own = 1U << tag_of(index, state_->clients[index].run);
  const std::uint32_t limit = rules_.lease.max_starts;
  if (limit == 0 || count_tags((punctual ? history.started : history.won) & ~own) < limit) {
    record_violation(exhausted_accurate, "exhausted is reported, but attempts remain");
  }
  const Client& other = state_->clients[1U - index];
  // Otherwise the replies may predate the lease, and show an expired start of the same run.
  const bool lease_visible = punctual || state_->clients[index].other_running != 0;
  if (lease_visible && other.job == Job::running && considers_lease_valid(other)) {
    record_violation(exhausted_accurate, "exhausted is reported while COMMAND may still succeed");
  }
}

void World::check_result_recorded(std::uint8_t index) {
  const std::uint8_t tag = tag_of(index, state_->clients[index].run);
  if (!has_tag(state_->history.started, tag)) return;
  const StartState result =
      has_tag(state_->history.succeeded, tag) ? StartState::succeeded : StartState::failed;
  const auto stores = [&](const Site& site) { return site.server.record[tag].is(result); };
  const auto erased = static_cast<std::size_t>(rules_.restarts - state_->restarts);
  if (count_sites(*state_, stores) + erased < quorum()) {
    record_violation(recorded_accurate, "no quorum has the result despite Released::recorded");
  }
}

bool World::counts_unused_start(const State& state) {
  for (const Site& site : state.sites) {
    for (std::size_t tag = 0; tag < kTags; ++tag) {
      if (site.server.record[tag].counts() && !has_tag(state.history.started, tag)) return true;
    }
  }
  return false;
}

}  // namespace redlock::model
