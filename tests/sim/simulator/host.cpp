#include "sim/simulator/host.h"

#include <algorithm>
#include <csignal>
#include <iterator>
#include <utility>

#include "sim/simulator/world.h"

namespace redlock::sim {
namespace {

/// Unix time in ms (September 2001), far above any value that a counter reaches by increments.
constexpr std::int64_t kWallEpoch = 1'000'000'000'000;

}  // namespace

Host::Host(World& world, std::size_t i, Clock clock, Duration wall_skew)
    : index(i),
      runner(world.schedule),
      guard(world, *this),
      world_(world),
      clock_(clock),
      wall_skew_(wall_skew),
      draw_([&world] { return world.rng.draw(); }) {}

TimePoint Host::local() const {
  return clock_.read(world_.schedule.now());
}

std::uint64_t Host::wall_ms() const {
  const Duration true_time = world_.schedule.now() - TimePoint();
  return static_cast<std::uint64_t>(kWallEpoch + (true_time + wall_skew_).ms());
}

bool Host::is_duplicate(std::size_t entry) const {
  return std::any_of(links.begin(), links.end(), [&](const auto& link) {
    return link != links[entry] && link->up() && link->server() == links[entry]->server();
  });
}

void Host::begin(const Command& command) {
  command_ = command;
  run_id_ = world_.next_run();
  world_.record(index, "starts run %v", Trace::kNone, run_id_);
  if (!command.occurrence.empty()) {
    world_.record(index, "runs for occurrence " + command.occurrence + ", start limit %v",
                  Trace::kNone, command.max_starts);
  }
  ++world_.counts.runs;
  const core::Timing timing =
      command.ttl ? core::Timing::for_ttl(*command.ttl) : world_.plan.timing;
  using Source = core::WaitLimit::Source;
  core::RunConfig config;
  config.lease = {.servers = links.size(),
                  .slots = world_.plan.slots,
                  .timing = timing,
                  .limits = {.lock = {command.wait, Source::wait},
                             .outage = {command.outage_limit, Source::schedule},
                             .answer = {timing.connect_timeout, Source::connect_timeout},
                             .fallback = {command.fallback, Source::max_delay},
                             .expiry = {command.next_time, Source::next_occurrence},
                             .is_polled = command.is_polled},
                  .min_hold = world_.plan.min_hold,
                  .id = run_name(run_id_),
                  .once = !command.occurrence.empty(),
                  .max_starts = command.max_starts};
  if (command.late_in) config.lease.late_at = local() + *command.late_in;
  if (world_.plan.broken.gives_up_early) {
    config.lease.limits.answer = {Duration::milliseconds(100), Source::connect_timeout};
  }
  if (world_.plan.broken.expiry_limit)
    config.lease.limits.expiry = {*world_.plan.broken.expiry_limit, Source::next_occurrence};
  config.supervision.timing = timing;
  config.supervision.max_run = command.max_run;
  config.supervision.min_hold = world_.plan.min_hold;
  config.supervision.once_per = world_.plan.once_per;
  config.supervision.leftover = command.leftover;
  config.supervision.shares_terminal = true;
  config.supervision.fails_if_stopped =
      !command.occurrence.empty() && !world_.plan.broken.stops_count_as_success;
  config.supervision.kill_after_signal = command.kill_after_signal;
  config.supervision.runs_unlocked = command.runs_unlocked && !world_.plan.broken.ignores_on_error;
  inbox_.clear();
  floors_.clear();
  runner.end();
  was_paused_ = is_keeper_ = false;
  verdict.reset();
  ended = TimePoint::never();
  attempt_ = core::Attempt();
  began_ = world_.schedule.now();
  run_ = std::make_unique<core::Run>(config, draw_);
  for (const auto& link : links) link->set_limit(run_->lease().connect_limit());
  world_.checks.on_run_start(*this);
  world_.mail.on_run_start(*this);
  if (world_.plan.broken.starts_before_granted) guard.start_unchecked(command.job);
  feed(core::Begin{});
  schedule_turn();
}

void Host::post(core::RunInput input) {
  if (!run_) return;
  inbox_.push_back(std::move(input));
  schedule_turn();
}

void Host::schedule_turn() {
  if (!run_) return;
  const std::uint64_t number = ++turn_number_;
  const auto take_turn = [this, number] {
    runner.when_running([this, number] {
      if (number == turn_number_) turn();
    });
  };
  if (!inbox_.empty()) return world_.schedule.at(world_.schedule.now(), take_turn);
  TimePoint when = clock_.when(run_->wakeup());
  if (when.is_never()) return;
  if (world_.plan.broken.timers_fire_at_once) {
    when = std::min(when, world_.schedule.now() + Duration::milliseconds(5));
  }
  world_.schedule.at(
      std::max(when, world_.schedule.now()) + world_.rng.up_to(world_.plan.max_runner_latency),
      take_turn);
}

template <class... Inputs>
static bool is_any_of(const core::RunInput& input) {
  return (std::holds_alternative<Inputs>(input) || ...);
}

static bool is_termination(const core::RunInput& input) {
  const auto* const signal = std::get_if<core::SignalArrived>(&input);
  return signal != nullptr && (signal->number == SIGTERM || signal->number == SIGHUP);
}

bool Host::has_pending_termination() const {
  return std::ranges::any_of(inbox_, is_termination);
}

/// Feeds the inputs that match, in their order.
void Host::feed_first(bool (*matches)(const core::RunInput&)) {
  const auto others = std::stable_partition(inbox_.begin(), inbox_.end(), matches);
  const std::vector<core::RunInput> first(inbox_.begin(), others);
  inbox_.erase(inbox_.begin(), others);

  for (const core::RunInput& input : first) {
    // As in Runtime::feed_guard(), a signal that may have ended the job precedes its end.
    if (is_any_of<core::CommandEnded, core::ProcessesEnded>(input)) feed_first(is_termination);
    if (run_) feed(input);
    if (run_ && is_any_of<core::CommandEnded>(input)) guard.acknowledge_exit();
  }
}

/// Mirrors one iteration of the real runner's event loop.
void Host::turn() {
  if (!run_) return;
  const std::uint64_t inputs = inbox_.size();
  effects_ = 0;
  feed_first(
      is_any_of<core::Started, core::ExecFailed, core::StartDeclined, core::CommandEnded,
                core::ProcessesEnded, core::StopDeadlineReached, core::MaxRunReached,
                core::Survivors, core::GuardDied, core::CommandSuspended, core::CommandContinued>);
  feed_first(is_any_of<core::ServerLink>);
  if (run_) feed(core::Tick{});
  while (run_ && !inbox_.empty()) {
    const core::RunInput input = std::move(inbox_.front());
    inbox_.pop_front();
    feed(input);
  }
  if (run_) feed(core::Tick{});
  for (const auto& link : links) {
    if (run_) link->set_limit(run_->lease().connect_limit());
  }
  if (std::exchange(needs_keeper_, false) && run_) start_keeper();
  world_.checks.on_wakeup(*this, inputs, effects_);
  schedule_turn();
}

void Host::feed(const core::RunInput& input) {
  if (const auto* reply = std::get_if<core::ServerReply>(&input)) {
    record_refusal(*reply);
    world_.checks.on_reply(*this, *reply);
  }
  ++world_.counts.steps;
  const core::RunEffects effects = run_->step(local(), input);
  const core::Lease::State state = run_->lease().state();
  const bool has_lease =
      state == core::Lease::State::acquiring || state == core::Lease::State::holding;
  valid_until_ = has_lease ? run_->lease().valid_until() : TimePoint::past();
  for (const core::RunEffect& effect : effects) {
    ++effects_;
    record_effect(effect);
    if (!is_keeper_) world_.mail.on_effect(*this, effect);
    perform(effect);
    if (!run_) return;
  }
}

void Host::record_refusal(const core::ServerReply& reply) {
  const std::size_t server = links[reply.server.get()]->server();
  const core::ReplyCode code = reply.outcome.reply_code;
  if (code == core::ReplyCode::held)
    world_.record(index, "node %n has the key of " + reply.outcome.holder.value.token, server);
  if (code == core::ReplyCode::finished)
    world_.record(index, "node %n is free, but grants no start", server);
  if (code == core::ReplyCode::failed)
    world_.record(index, "node %n replies with an error", server);
  if (code == core::ReplyCode::below_min_uptime)
    world_.record(index, "node %n is below the minimum uptime", server);
}

void Host::record_effect(const core::RunEffect& effect) {
  if (const auto* granted = std::get_if<core::Granted>(&effect)) {
    world_.record(index, "acquires the lease, fencing token %v", Trace::kNone,
                  granted->fence.get());
    world_.checks.granted(*this);
  } else if (const auto* lost = std::get_if<core::Lost>(&effect)) {
    static constexpr const char* kMessages[] = {"loses its lease: expired",
                                                "loses its lease: held by another client",
                                                "loses its lease: keys missing"};
    world_.record(index, kMessages[static_cast<int>(lost->why)]);
  } else if (const auto* released = std::get_if<core::Released>(&effect)) {
    world_.record(index, "has released the lease");
    world_.checks.occurrences.on_released(*this, *released);
  }
}

void Host::perform(const core::RunEffect& effect) {
  if (const auto* out = std::get_if<core::Send>(&effect)) {
    send(*out);
  } else if (const auto* spawn = std::get_if<core::Spawn>(&effect)) {
    guard.start(*spawn, command_.job);
  } else if (const auto* publish = std::get_if<core::Publish>(&effect)) {
    guard.publish(*publish);
  } else if (const auto* stop = std::get_if<core::StopTree>(&effect)) {
    guard.stop(*stop);
  } else if (const auto* forward = std::get_if<core::Forward>(&effect)) {
    world_.checks.stops.on_signal_sent(*this);
    guard.forward(*forward);
  } else if (const auto* stopped = std::get_if<core::JobStopped>(&effect)) {
    guard.report_stop(*stopped);
  } else if (std::holds_alternative<core::EndLeftovers>(effect)) {
    guard.end_leftovers();
  } else if (std::holds_alternative<core::StartKeeper>(effect)) {
    needs_keeper_ = true;
  } else if (std::holds_alternative<core::LeaveSurvivors>(effect)) {
    world_.record(index, "leaves the child running");
  } else if (std::holds_alternative<core::KillGuard>(effect)) {
    guard.kill();
  } else if (std::holds_alternative<core::KillTree>(effect)) {
    guard.kill_tree();
  } else if (std::holds_alternative<core::SuspendSelf>(effect)) {
    suspend();
  } else if (const auto* finished = std::get_if<core::Finish>(&effect)) {
    core::Verdict result = finished->verdict;
    if (result.ending == core::Ending::unavailable)
      result.ending = world_.plan.broken.unavailable_reported_as.value_or(result.ending);
    finish(result);
  }
}

Message Host::message_of(const core::Request& request) const {
  // A result is sent with attempt 0 to a server that has not received any acquire.
  const std::size_t number = request.attempt.get();
  const std::uint64_t floor = number == 0 ? 0 : floors_[number - 1];

  Message message{request, run_id_, world_.schedule.now(), floor, command_.occurrence};
  message.ttl = command_.ttl;
  if (world_.plan.broken.release_omits_result) message.request.end.reset();
  return message;
}

/// This host continues as the keeper. The original runner sends its release once, and exits.
void Host::start_keeper() {
  if (run_->supervision().state() != core::Supervision::State::keeping) return;
  world_.record(index, "starts the keeper");

  core::Run original = *run_;
  std::vector<std::optional<Message>> releases(links.size());
  for (const core::RunEffect& effect : original.step(local(), core::KeeperStarted{})) {
    const auto* const out = std::get_if<core::Send>(&effect);
    if (out == nullptr) continue;
    world_.checks.stops.on_keeper(*this, out->request);
    releases[out->server.get()] = message_of(out->request);
  }

  world_.mail.on_run_end(*this, {.ending = core::Ending::survivors});
  is_keeper_ = true;
  for (std::size_t i = 0; i < links.size(); ++i) links[i]->leave_to_parent(releases[i]);
  if (world_.plan.broken.keeper_exits) post(core::KeeperStarted{});
}

void Host::send(const core::Send& out) {
  static constexpr const char* kMessages[] = {
      "requests the key on node %n (attempt %v)", "restores the key on node %n (attempt %v)",
      "renews the key on node %n (attempt %v)", "releases the key on node %n (attempt %v)",
      "queues at node %n (attempt %v)"};
  const std::size_t number = out.request.attempt.get();
  if (out.request.end) world_.checks.stops.on_release(*this, out.request);
  Link& link = *links.at(out.server.get());
  const char* const text = out.request.reads_only ? "reads node %n after --max-delay (attempt %v)"
                                                  : kMessages[static_cast<int>(out.request.kind)];
  world_.record(index, text, link.server(), number);
  if (floors_.size() < number) {
    floors_.resize(number, wall_ms());
    attempt_ = out.request.attempt;
    attempt_began_ = world_.schedule.now();
    world_.checks.occurrences.on_attempt(*this);
    world_.checks.expiries.on_attempt(*this);
  }
  const Message message = message_of(out.request);
  ++world_.counts.requests;
  world_.checks.on_request(*this, out.server.get(), message);
  link.send(message);
}

void Host::finish(const core::Verdict& what) {
  static constexpr const char* kMessages[] = {"ends: exit status %v", "ends: killed by signal %v",
                                              "ends: held elsewhere", "ends: paused",
                                              "ends: already done",   "ends: exhausted",
                                              "ends: late",           "ends: no quorum",
                                              "ends: denied",         "ends: misconfigured",
                                              "ends: interrupted",    "ends: not executable",
                                              "ends: not started",    "ends: max-run",
                                              "ends: lost",           "ends: survivors"};
  static_assert(std::size(kMessages) == static_cast<std::size_t>(core::Ending::survivors) + 1);
  world_.record(index, kMessages[static_cast<int>(what.ending)], Trace::kNone,
                static_cast<std::uint64_t>(what.value));
  verdict = what;
  world_.checks.on_run_end(*this, what);
  if (!is_keeper_) world_.mail.on_run_end(*this, what);
  guard.run_ended();
  end_run();
}

void Host::end_run() {
  for (const auto& link : links) link->close();
  run_.reset();
  valid_until_ = TimePoint::past();
  ++turn_number_;
  ended = world_.schedule.now();
  world_.run_is_over(*this);
}

void Host::kill_runner() {
  if (!run_) return;
  world_.record(index, "runner is killed");
  ++world_.counts.deaths;
  world_.checks.reports.on_runner_killed(*this);
  world_.checks.expiries.on_runner_killed(*this);
  runner.end();
  if (!guard.exists()) return end_run();
  for (const auto& link : links) link->close();
  run_.reset();
  valid_until_ = TimePoint::past();
  ++turn_number_;
  guard.runner_gone();
}

void Host::guard_ended() {
  end_run();
}

void Host::signal(int number) {
  world_.record(index, "gets signal %v", Trace::kNone, static_cast<std::uint64_t>(number));
  if (run_) world_.checks.stops.on_signal(*this, number);
  post(core::SignalArrived{.number = number});
}

void Host::signal_group(int number) {
  world_.record(index, "gets signal %v together with its job", Trace::kNone,
                static_cast<std::uint64_t>(number));
  if (run_) world_.checks.stops.on_signal(*this, number);
  post(core::SignalArrived{.number = number});
  if (guard.job_alive()) guard.end_on_signal(number);
}

void Host::hang_up() {
  world_.record(index, "loses its terminal");
  if (run_) world_.checks.stops.on_hangup(*this);
  post(core::SignalArrived{
      .number = SIGHUP, .has_terminal = true, .is_caught = command_.job.handles_signals});
  if (guard.job_alive()) guard.end_on_signal(SIGHUP, /*is_hangup=*/true);
}

void Host::jump_wall_clock(Duration span) {
  world_.record(index, "wall clock jumps forward by %v ms", Trace::kNone,
                static_cast<std::uint64_t>(span.ms()));
  post(core::ClockJumped{span});
}

/// Pauses the runner until the shell resumes it, which also continues COMMAND.
void Host::suspend() {
  const Duration max = world_.plan.max_suspension;
  // The guarantees assume that runner and guard are never both paused.
  if (!guard.process.paused()) {
    pause_runner(max.is_infinite() ? TimePoint::never()
                                   : world_.schedule.now() + world_.rng.up_to(max));
  }
  post(core::Resumed{});
  post(core::CommandContinued{});
  post(core::SignalArrived{.number = SIGCONT, .from_kernel = true});
}

void Host::pause_runner(TimePoint until) {
  world_.record(index, "runner is paused");
  was_paused_ = true;
  runner.pause(until);
}

}  // namespace redlock::sim
