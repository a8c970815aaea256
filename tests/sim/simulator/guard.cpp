#include "sim/simulator/guard.h"

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <utility>

#include "sim/simulator/host.h"
#include "sim/simulator/world.h"

namespace redlock::sim {
namespace {

constexpr core::CommandStatus kKilled{.signalled = true, .value = SIGKILL};

}  // namespace

Guard::Guard(World& world, Host& host) : process(world.schedule), world_(world), host_(host) {}

TimePoint Guard::local() const {
  return host_.local();
}

void Guard::start(const core::Spawn& spawn, const Job& job) {
  late_at_ = host_.run()->lease().late_at();
  state_ = State::starting;
  spawn_ = spawn;
  spec_ = job;
  page_ = spawn.deadlines;
  must_be_dead_at_ = page_.kill + world_.plan.timing.kill_margin;
  runner_gone_ = past_stop_deadline_ = false;
  schedule_.reset();
  requests_.clear();
  process.end();
  world_.schedule.in(world_.rng.up_to(job.max_start_delay), [this, number = ++started_] {
    process.when_running([this, number] {
      if (number == started_ && state_ == State::starting) begin_job();
    });
  });
}

void Guard::begin_job() {
  if (local() > std::min(spawn_->deadlines.stop - world_.plan.timing.renew_interval, late_at_)) {
    state_ = State::none;
    runner_gone_ ? host_.guard_ended() : host_.post(core::StartDeclined{});
    return;
  }
  if (!spec_.executable) {
    world_.checks.on_exec_failure(host_);
    state_ = State::none;
    runner_gone_ ? host_.guard_ended() : host_.post(core::ExecFailed{ENOENT});
    return;
  }
  state_ = State::guarding;
  const core::Timing& timing = world_.plan.timing;
  schedule_.emplace(timing.kill_after, timing.kill_margin + Duration::seconds(2),
                    host_.command().leftover, local() + host_.command().max_run);
  start_unchecked(spec_);
  host_.post(core::Started{});
  for (const auto& request : std::exchange(requests_, {})) request();
  if (runner_gone_) perform(schedule_->step(local(), core::RunnerGone{}));
  schedule_tick();
}

void Guard::start_unchecked(const Job& job) {
  ++job_;
  job_alive_ = true;
  child_alive_ = job.child > Duration();
  exit_reported_ = false;
  awaits_runner_ = true;
  was_interrupted_ = false;
  host_.job_began = world_.schedule.now();
  host_.job_ended = TimePoint::never();
  if (spawn_ && spawn_->attempt == core::Attempt()) {
    world_.checks.on_unlocked_start(host_);
  } else {
    world_.checks.on_job_start(host_, spawn_ ? spawn_->fence.get() : 0);
  }
  end_job_in(job.duration, {.value = job.status});
}

void Guard::end_job_in(Duration span, core::CommandStatus status) {
  world_.schedule.in(span, [this, job = job_, status] { end_job(job, status); });
}

void Guard::end_job(std::uint64_t job, core::CommandStatus status) {
  if (job != job_ || !job_alive_) return;
  job_alive_ = false;
  host_.job_ended = world_.schedule.now();
  world_.checks.on_job_end(host_, status);
  if (child_alive_) world_.schedule.in(spec_.child, [this, job] { end_child(job); });
  process.when_running([this, job, status] {
    if (state_ != State::guarding || job != job_) return;
    host_.post(core::CommandEnded{status, local()});
    exit_reported_ = true;
    report_status();
    poll_in(Duration::milliseconds(1));
  });
}

void Guard::end_on_signal(int signal, bool is_hangup) {
  if (!spec_.exits_on_signal) return;
  // A program that exits after any other HUP decides itself whether that is a success.
  const bool is_handled = spec_.handles_signals && (signal != SIGHUP || is_hangup);

  world_.schedule.in(spec_.exit_delay, [this, job = job_, signal, is_handled] {
    if (job == job_ && job_alive_) was_interrupted_ = true;
    end_job(job, {.signalled = !is_handled, .value = is_handled ? 0 : signal});
  });
}

void Guard::end_child(std::uint64_t job) {
  if (job != job_ || !std::exchange(child_alive_, false)) return;
  world_.record(host_.index, "child exits");
  process.when_running([this, job] {
    if (state_ == State::guarding && job == job_ && exit_reported_) report_status();
  });
}

void Guard::kill_child() {
  if (child_alive_ && !spec_.is_child_unkillable)
    world_.schedule.in(world_.kill_time(), [this, job = job_] { end_child(job); });
}

/// Like the real guard, has recorded the child's session only if the job was stopped.
void Guard::report_status() {
  const bool is_leftover = child_alive_ && schedule_->is_stopped(local());
  perform(schedule_->step(local(), core::TreeStatus{.main_ended = true,
                                                    .leftovers_ended = !is_leftover,
                                                    .tree_empty = !child_alive_,
                                                    .awaits_runner = awaits_runner_}));
  schedule_tick();
}

void Guard::poll_in(Duration delay) {
  world_.schedule.in(delay, [this, job = job_, delay] {
    process.when_running([this, job, delay] {
      if (state_ != State::guarding || job != job_ || !child_alive_) return;
      report_status();
      poll_in(std::min(delay * 2, Duration::milliseconds(500)));
    });
  });
}

void Guard::finish_if_ended() {
  if (!exit_reported_) return;
  awaits_runner_ = false;
  if (schedule_->spares_daemons()) report_status();
}

void Guard::publish(const core::Publish& request) {
  const Duration margin = world_.plan.timing.kill_margin;
  // After an urgent update, the guard has one margin to act. An extension is valid even if it is
  // published after the previous kill deadline.
  must_be_dead_at_ = request.deadlines.kill + margin;
  if (request.urgent) must_be_dead_at_ = std::max(must_be_dead_at_, local() + margin);
  if (past_stop_deadline_ || local() >= page_.kill) return;
  page_ = request.deadlines;
  if (request.urgent && state_ == State::guarding) {
    process.when_running([this] { schedule_tick(); });
  }
}

/// Models a message that stays in the socket until the guard reads it.
void Guard::when_started(std::function<void()> what) {
  process.when_running([this, what = std::move(what)] {
    if (state_ == State::starting) {
      requests_.push_back(what);
    } else if (state_ == State::guarding) {
      what();
    }
  });
}

void Guard::stop(const core::StopTree& request) {
  when_started([this, request] {
    perform(schedule_->step(local(), request));
    schedule_tick();
  });
}

void Guard::report_stop(const core::JobStopped& stopped) {
  if (world_.plan.broken.stops_are_not_recorded) return;
  when_started([this, stopped] { perform(schedule_->step(local(), stopped)); });
}

void Guard::acknowledge_exit() {
  when_started([this] { finish_if_ended(); });
}

void Guard::end_leftovers() {
  when_started([this] {
    perform(schedule_->step(local(), core::EndLeftovers{}));
    schedule_tick();
  });
}

void Guard::forward(const core::Forward& request) {
  when_started([this, request] {
    if (request.signal == SIGTSTP) return host_.post(core::CommandSuspended{SIGTSTP});
    if (request.signal == SIGCONT) return host_.post(core::CommandContinued{});
    end_on_signal(request.signal);
  });
}

void Guard::runner_gone() {
  runner_gone_ = true;
  process.when_running([this] {
    if (state_ != State::guarding) return;
    finish_if_ended();
    perform(schedule_->step(local(), core::RunnerGone{}));
    schedule_tick();
  });
}

void Guard::kill() {
  if (!exists()) return;
  world_.record(host_.index, "guard is killed");
  const bool started = state_ == State::guarding;
  state_ = State::dead;
  process.end();
  // COMMAND dies with its parent; the runner, if alive, kills COMMAND's descendants.
  if (started) end_job_in(world_.kill_time(), kKilled);
  runner_gone_ ? host_.guard_ended() : host_.post(core::GuardDied{});
}

void Guard::run_ended() {
  if (state_ != State::guarding || schedule_->state() != core::StopSequence::State::watching)
    return;
  state_ = State::finished;
  process.end();
}

void Guard::kill_tree() {
  world_.checks.stops.on_signal_sent(host_);
  world_.schedule.in(world_.kill_time(), [this, number = started_] {
    end_job(job_, kKilled);
    if (number == started_) host_.post(core::ProcessesEnded{});
  });
}

void Guard::schedule_tick() {
  if (world_.plan.broken.guard_ignores_deadlines || state_ != State::guarding) return;
  const TimePoint when = host_.when(schedule_->wakeup(page_));
  if (when.is_never()) return;
  // Simulate scheduling latency.
  const Duration late = world_.rng.up_to(world_.plan.max_guard_latency);
  world_.schedule.at(when + late, [this, number = ++tick_] {
    process.when_running([this, number] {
      if (number != tick_ || state_ != State::guarding) return;
      if (schedule_->wakeup(page_) <= local()) finish_if_ended();
      perform(schedule_->step(local(), core::GuardTick{page_}));
      schedule_tick();
    });
  });
}

void Guard::perform(const core::StopEffects& effects) {
  for (const core::StopEffect effect : effects) {
    switch (effect) {
      case core::StopEffect::signal_leftovers:
      case core::StopEffect::signal_tree:
        world_.record(host_.index, "job receives the stop signal");
        world_.checks.stops.on_signal_sent(host_);
        end_on_signal(SIGTERM);
        if (world_.plan.broken.job_reported_exited) host_.post(core::ProcessesEnded{});
        break;
      case core::StopEffect::kill_tree:
        world_.checks.stops.on_signal_sent(host_);
        end_job_in(world_.kill_time(), kKilled);
        kill_child();
        break;
      case core::StopEffect::kill_leftovers:
        world_.checks.stops.on_signal_sent(host_);
        kill_child();
        break;
      case core::StopEffect::report_leftovers:
        world_.record(host_.index, "the child is a leftover process");
        world_.checks.stops.on_leftover(host_);
        break;
      case core::StopEffect::report_stop_deadline:
        world_.record(host_.index, "guard reaches the stop deadline");
        world_.checks.on_stop_deadline(host_);
        past_stop_deadline_ = true;
        host_.post(core::StopDeadlineReached{});
        break;
      case core::StopEffect::report_max_run:
        host_.post(core::MaxRunReached{});
        break;
      case core::StopEffect::report_survivors:
        world_.record(host_.index, "guard cannot kill the child");
        if (schedule_->state() == core::StopSequence::State::over) state_ = State::finished;
        runner_gone_ ? host_.guard_ended()
                     : host_.post(core::Survivors{.is_watched = state_ != State::finished});
        break;
      case core::StopEffect::finish: {
        state_ = State::finished;
        const bool had_pending_signal =
            host_.has_pending_termination() && !world_.plan.broken.pending_signals_are_missed;
        runner_gone_ ? host_.guard_ended()
                     : host_.post(core::ProcessesEnded{local(), had_pending_signal});
        return;
      }
    }
  }
}

}  // namespace redlock::sim
