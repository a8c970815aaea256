#include <csignal>
#include <functional>
#include <string>
#include <vector>

#include "support/drivers/supervision_driver.h"

namespace redlock::core {
namespace {

struct Cell {
  State after;
  const char* effects;
};
struct Row {
  const char* name;
  SupervisionInput input;
  Cell cells[6];
};

TEST_CASE("supervision follows its transition table for every state and input") {
  constexpr State kW = State::waiting, kR = State::running, kS = State::stopping,
                  kK = State::killing, kL = State::releasing, kD = State::done;
  const SignalArrived term{.number = SIGTERM};
  const Extended extended{kValid + Duration::seconds(10)};
  // waiting, running, stopping (lost), killing, releasing, done
  const Row rows[] = {
      {"granted", granted(), {{kR, "spawn"}, {kR, ""}, {kS, ""}, {kK, ""}, {kL, ""}, {kD, ""}}},
      {"extended", extended, {{kW, ""}, {kR, "publish"}, {kS, ""}, {kK, ""}, {kL, ""}, {kD, ""}}},
      {"lost gone",
       Lost{Loss::gone},
       {{kW, ""}, {kS, "publish"}, {kS, ""}, {kK, ""}, {kL, ""}, {kD, ""}}},
      {"lost expired",
       Lost{Loss::expired},
       {{kW, ""}, {kS, ""}, {kS, ""}, {kK, ""}, {kL, ""}, {kD, ""}}},
      {"gave up",
       GaveUp{Refusal::held},
       {{kD, "finish"}, {kR, ""}, {kS, ""}, {kK, ""}, {kL, ""}, {kD, ""}}},
      {"released", Released{}, {{kW, ""}, {kR, ""}, {kS, ""}, {kK, ""}, {kD, "finish"}, {kD, ""}}},
      {"started", Started{}, {{kW, ""}, {kR, ""}, {kS, ""}, {kK, ""}, {kL, ""}, {kD, ""}}},
      {"exec failed",
       ExecFailed{2},
       {{kW, ""}, {kL, "release"}, {kL, "release"}, {kL, "release"}, {kL, ""}, {kD, ""}}},
      {"declined",
       StartDeclined{},
       {{kW, ""}, {kW, "retry"}, {kW, "retry"}, {kW, "retry"}, {kL, ""}, {kD, ""}}},
      {"start failed",
       StartFailed{11},
       {{kW, ""}, {kL, "release"}, {kL, "release"}, {kL, "release"}, {kL, ""}, {kD, ""}}},
      {"ended",
       CommandEnded{{.value = 3}},
       {{kW, ""}, {kR, ""}, {kS, ""}, {kK, ""}, {kL, ""}, {kD, ""}}},
      {"job ended",
       ProcessesEnded{},
       {{kW, ""}, {kL, "release"}, {kL, "release"}, {kL, "release"}, {kL, ""}, {kD, ""}}},
      {"stop deadline",
       StopDeadlineReached{},
       {{kW, ""}, {kS, ""}, {kS, ""}, {kK, ""}, {kL, ""}, {kD, ""}}},
      {"max run", MaxRunReached{}, {{kW, ""}, {kS, ""}, {kS, ""}, {kK, ""}, {kL, ""}, {kD, ""}}},
      {"survivors",
       Survivors{},
       {{kW, ""},
        {kL, "leave release"},
        {kL, "leave release"},
        {kL, "leave release"},
        {kL, ""},
        {kD, ""}}},
      {"guard died",
       GuardDied{},
       {{kW, ""}, {kK, "kill"}, {kK, "kill"}, {kK, "kill"}, {kL, ""}, {kD, ""}}},
      {"suspended",
       CommandSuspended{},
       {{kW, ""}, {kR, ""}, {kS, ""}, {kK, ""}, {kL, ""}, {kD, ""}}},
      {"continued",
       CommandContinued{},
       {{kW, ""}, {kR, ""}, {kS, ""}, {kK, ""}, {kL, ""}, {kD, ""}}},
      {"resumed",
       Resumed{},
       {{kW, "retry"}, {kR, "renew"}, {kS, ""}, {kK, ""}, {kL, ""}, {kD, ""}}},
      {"suspended", Suspended{}, {{kW, "retry"}, {kR, ""}, {kS, ""}, {kK, ""}, {kL, ""}, {kD, ""}}},
      {"TERM",
       term,
       {{kL, "release"}, {kR, "record forward"}, {kS, ""}, {kK, ""}, {kL, ""}, {kD, ""}}},
      {"tick", Tick{}, {{kW, ""}, {kR, ""}, {kS, ""}, {kK, ""}, {kL, ""}, {kD, ""}}},
  };
  const State states[] = {kW, kR, kS, kK, kL, kD};
  for (const Row& row : rows) {
    for (std::size_t i = 0; i < 6; ++i) {
      INFO(row.name << " in state " << i);
      Driver d = in_state(states[i]);
      if (std::string(row.name) == "job ended" && states[i] == kR) {
        static_cast<void>(d.step(CommandEnded{{.value = 3}}));
      }
      CHECK(effect_names(d.step(row.input)) == row.cells[i].effects);
      CHECK(d.s.state() == row.cells[i].after);
    }
  }
}

TEST_CASE("the result of a normal run is COMMAND's status") {
  for (const CommandStatus status :
       {CommandStatus{}, CommandStatus{.value = 255},
        CommandStatus{.signalled = true, .value = SIGSEGV, .dumped_core = true}}) {
    Driver d = running();
    static_cast<void>(d.step(CommandEnded{status}));
    CHECK(find<Release>(d.step(ProcessesEnded{}))->limit == kValid - kT0);
    const auto effects = d.step(Released{});
    const Verdict verdict = find<Finish>(effects)->verdict;
    CHECK(verdict.ending == (status.signalled ? Ending::command_killed : Ending::command_exited));
    CHECK(verdict.value == status.value);
    CHECK(verdict.dumped_core == status.dumped_core);
  }
}

Verdict end_of(Driver& d) {
  static_cast<void>(d.step(CommandEnded{{.value = 0}}));
  static_cast<void>(d.step(ProcessesEnded{}));
  const auto effects = d.step(Released{});
  return find<Finish>(effects)->verdict;
}

TEST_CASE("a loss before the job ends takes precedence over success and --max-run") {
  SUBCASE("lost") {
    Driver d = running();
    static_cast<void>(d.step(Lost{Loss::gone}));
    CHECK(end_of(d).ending == Ending::lost);
  }
  SUBCASE("stop deadline reached after COMMAND exited, with leftovers running") {
    Driver d = running();
    static_cast<void>(d.step(CommandEnded{{.value = 0}}));
    static_cast<void>(d.step(StopDeadlineReached{}));
    CHECK(end_of(d).ending == Ending::lost);
  }
  SUBCASE("max-run and loss") {
    Driver d = running();
    static_cast<void>(d.step(MaxRunReached{}));
    static_cast<void>(d.step(StopDeadlineReached{}));
    CHECK(end_of(d).ending == Ending::lost);
  }
  SUBCASE("the guard died") {
    Driver d = running();
    static_cast<void>(d.step(GuardDied{}));
    CHECK(end_of(d).ending == Ending::lost);
  }
  SUBCASE("a survivor takes precedence over the loss, and the key is kept") {
    Driver d = running();
    static_cast<void>(d.step(Lost{Loss::gone}));
    const auto effects = d.step(Survivors{});
    CHECK(find<Release>(effects)->keep_until.is_never());
    CHECK(find<Finish>(d.step(Released{}))->verdict.ending == Ending::survivors);
  }
}

TEST_CASE("a proven loss stops the job immediately and never postpones the kill deadline") {
  Driver d = running();
  const auto effects = d.step(Lost{Loss::foreign});
  const Publish* publish = find<Publish>(effects);
  REQUIRE(publish);
  CHECK(publish->urgent);
  CHECK(publish->deadlines.stop == kT0);
  CHECK(publish->deadlines.kill == kT0 + Duration::seconds(5));
  Driver late = running();
  late.now = kValid - ms(1600);
  const auto near = late.step(Lost{Loss::gone});
  CHECK(find<Publish>(near)->deadlines.kill == kValid - ms(1500));
}

TEST_CASE("a delayed runner judges the job by the time at which its processes have ended") {
  for (const TimePoint end : {kValid - ms(1), kValid}) {
    Driver d = running();
    d.now = kValid + Duration::seconds(60);
    static_cast<void>(d.step(CommandEnded{}));
    const RunEnd result = find<Release>(d.step(ProcessesEnded{end}))->end.value();
    CHECK(result.verdict.ending == (end < kValid ? Ending::command_exited : Ending::lost));
    CHECK(result.took == end - kT0);
    CHECK(!result.lost_lock);
  }
}

TEST_CASE("a termination signal for the leftover processes is part of the result") {
  for (const int number : {SIGTERM, SIGINT, SIGQUIT, SIGHUP, SIGUSR1}) {
    Driver d = running();
    static_cast<void>(d.step(CommandEnded{}));
    static_cast<void>(d.step(SignalArrived{.number = number}));
    CHECK(end_of(d).forwarded_signal == (number == SIGUSR1 ? 0 : number));
  }
}

TEST_CASE("--max-run fails the run only if the guard has stopped the job") {
  SupervisionConfig c = config();
  c.max_run = Duration::seconds(7);
  Driver d = running(c);
  CHECK(effect_names(d.after(c.max_run + ms(1))).empty());
  Driver not_stopped = d;
  CHECK(end_of(not_stopped).is_success());

  static_cast<void>(d.step(MaxRunReached{}));
  // The lease is kept meanwhile, and signals still reach COMMAND.
  CHECK(find<Publish>(d.step(Extended{kValid + ms(1)})));
  CHECK(find<Forward>(d.step(SignalArrived{.number = SIGTERM})));
  CHECK(end_of(d).ending == Ending::max_run);
}

TEST_CASE("signal forwarding depends on the sender and on whether the terminal is shared") {
  struct Case {
    int number;
    bool kernel;
    bool tree;
    bool shares;
    const char* effects;
    Recipient to;
    bool delivered = false;  ///< the kernel also delivered it to COMMAND
  };
  const Case cases[] = {
      {SIGINT, true, false, true, "record", Recipient::session, true},
      {SIGINT, true, false, true, "record forward",
       Recipient::session},  // COMMAND has its own process group, or has not started
      {SIGINT, true, false, false, "record forward", Recipient::session},
      {SIGINT, false, false, true, "record forward", Recipient::session},
      {SIGQUIT, false, false, false, "record forward", Recipient::session},
      {SIGTERM, false, false, true, "record forward", Recipient::session},
      {SIGTERM, false, true, true, "", Recipient::session},  // COMMAND's own kill $PPID
      {SIGHUP, false, false, false, "record forward", Recipient::main},
      {SIGHUP, true, false, true, "record", Recipient::main, true},
      {SIGHUP, true, false, true, "record forward", Recipient::main},  // only to the session leader
      {SIGALRM, true, false, true, "forward", Recipient::main},
      {SIGUSR1, false, false, false, "forward", Recipient::main},
      {SIGUSR2, false, false, true, "forward", Recipient::main},
      {SIGWINCH, true, false, true, "", Recipient::main, true},
      {SIGTSTP, false, false, true, "forward", Recipient::main},
      {SIGTSTP, false, false, false, "forward", Recipient::main},
      {SIGTSTP, true, false, false, "", Recipient::main},
      {SIGCONT, false, false, false, "renew", Recipient::main},
      {SIGTTIN, false, false, true, "forward", Recipient::main},
      {SIGTTIN, true, false, true, "", Recipient::main},
      {SIGTTOU, false, false, false, "forward", Recipient::main},
      {SIGPIPE, false, false, true, "forward", Recipient::main},
      {SIGURG, false, false, false, "forward", Recipient::main},
  };
  for (const Case& c : cases) {
    INFO("signal " << c.number << " kernel " << c.kernel << " shares " << c.shares);
    SupervisionConfig with = config();
    with.shares_terminal = c.shares;
    Driver d = running(with);
    const auto effects = d.step(SignalArrived{.number = c.number,
                                              .from_kernel = c.kernel,
                                              .delivered_to_command = c.delivered,
                                              .from_tree = c.tree});
    CHECK(effect_names(effects) == c.effects);
    if (const Forward* forward = find<Forward>(effects)) {
      CHECK(forward->signal == c.number);
      CHECK(forward->to == c.to);
    }
  }
}

TEST_CASE("a repeated TERM does not escalate to KILL, but an explicit --kill-after does") {
  Driver d = running();
  for (int i = 0; i < 5; ++i)
    CHECK(effect_names(d.step(SignalArrived{.number = SIGTERM})) == "record forward");
  SupervisionConfig c = config();
  c.kill_after_signal = true;
  Driver with = running(c);
  const auto effects = with.step(SignalArrived{.number = SIGTERM});
  REQUIRE(find<StopTree>(effects));
  CHECK(find<StopTree>(effects)->kill == kT0 + c.timing.kill_after);
  // Every process that will be killed gets the signal first.
  CHECK(find<Forward>(effects)->to == Recipient::all);
  CHECK(effect_names(with.step(SignalArrived{.number = SIGUSR1})) == "forward");
}

TEST_CASE("a signal cancels the wait, and a later grant does not start COMMAND") {
  for (const int number : {SIGTERM, SIGINT, SIGHUP, SIGQUIT, SIGALRM, SIGUSR1}) {
    Driver d;
    CHECK(find<Release>(d.step(SignalArrived{.number = number}))->limit == Duration::seconds(1));
    CHECK(effect_names(d.step(granted())).empty());
    const auto effects = d.step(Released{});
    CHECK(find<Finish>(effects)->verdict.ending == Ending::interrupted);
    CHECK(find<Finish>(effects)->verdict.value == number);
  }
  Driver d;
  for (const int number : {SIGWINCH, SIGPIPE, SIGTTOU, SIGURG}) {
    CHECK(effect_names(d.step(SignalArrived{.number = number})).empty());
  }
}

TEST_CASE("a ^Z that misses COMMAND's process group is forwarded as STOP and undone by CONT") {
  SupervisionConfig c = config();
  c.shares_terminal = true;
  Driver d = running(c);
  const auto stop = d.step(SignalArrived{.number = SIGTSTP, .from_kernel = true});
  REQUIRE(find<Forward>(stop));
  CHECK(find<Forward>(stop)->signal == SIGSTOP);
  CHECK(find<Forward>(stop)->to == Recipient::session);
  static_cast<void>(d.step(CommandSuspended{SIGSTOP}));
  CHECK(effect_names(d.step(Extended{kValid + ms(500)})) == "publish suspend");
  static_cast<void>(d.step(SignalArrived{.number = SIGCONT}));
  const auto resumed = d.step(Extended{kValid + ms(900)});
  REQUIRE(find<Forward>(resumed));
  CHECK(find<Forward>(resumed)->signal == SIGCONT);
  CHECK(find<Forward>(resumed)->to == Recipient::session);
}

TEST_CASE("terminal signals interrupt or suspend the wait for leftovers") {
  SupervisionConfig c = config();
  c.shares_terminal = true;
  Driver d = running(c);
  static_cast<void>(d.step(CommandEnded{{.value = 3}}));
  const auto key = [&d](int number) {
    return effect_names(d.step(SignalArrived{.number = number, .from_kernel = true}));
  };
  CHECK(key(SIGINT) == "record end_leftovers");
  CHECK(key(SIGQUIT) == "record end_leftovers");
  CHECK(key(SIGWINCH).empty());
  CHECK(key(SIGTSTP) == "renew");
  CHECK(effect_names(d.step(Extended{kValid + ms(500)})) == "publish suspend");
  // A signal that is not from the terminal is only forwarded.
  CHECK(effect_names(d.step(SignalArrived{.number = SIGINT})) == "record forward");
}

TEST_CASE("a hangup delivered only to the runner is also forwarded to leftovers") {
  SupervisionConfig c = config();
  c.shares_terminal = true;
  Driver d = running(c);
  CHECK(effect_names(d.step(SignalArrived{.number = SIGHUP, .from_kernel = true})) ==
        "record forward");
  const auto effects = d.step(CommandEnded{{.signalled = true, .value = SIGHUP}});
  REQUIRE(find<Forward>(effects));
  CHECK(find<Forward>(effects)->to == Recipient::session);
}

TEST_CASE("a hung start is aborted at the first stop deadline, regardless of renewals") {
  Driver d;
  static_cast<void>(d.step(granted()));
  const TimePoint stop = deadlines_for(kValid, config().timing).stop;
  static_cast<void>(d.step(Extended{kValid + Duration::seconds(60)}));
  CHECK(d.s.wakeup() == stop);
  d.now = stop;
  CHECK(effect_names(d.step(Tick{})) == "kill_guard");
}

TEST_CASE("while releasing, the first signal is ignored and the second abandons the release") {
  Driver d = in_state(State::releasing);
  CHECK(effect_names(d.step(SignalArrived{.number = SIGTERM})).empty());
  CHECK(effect_names(d.step(SignalArrived{.number = SIGUSR1})).empty());
  CHECK(effect_names(d.step(SignalArrived{.number = SIGINT})) == "abandon");
}

TEST_CASE("a second signal while waiting exits immediately") {
  Driver d;
  CHECK(effect_names(d.step(SignalArrived{.number = SIGTERM})) == "release");
  CHECK(effect_names(d.step(SignalArrived{.number = SIGTERM})) == "abandon");
}

TEST_CASE("a hangup between spawn and a declined exec ends the run") {
  Driver d;
  static_cast<void>(d.step(granted()));
  static_cast<void>(d.step(SignalArrived{.number = SIGHUP}));
  CHECK(effect_names(d.step(StartDeclined{})) == "release");
}

TEST_CASE("a termination signal between spawn and a declined exec ends the run") {
  Driver d;
  static_cast<void>(d.step(granted()));
  CHECK(effect_names(d.step(SignalArrived{.number = SIGTERM})) == "record forward");
  CHECK(effect_names(d.step(StartDeclined{})) == "release");
  const auto effects = d.step(Released{});
  CHECK(find<Finish>(effects)->verdict.ending == Ending::interrupted);
  CHECK(find<Finish>(effects)->verdict.value == SIGTERM);
}

TEST_CASE("a lease lost before COMMAND started does not affect the next lease") {
  Driver d;
  static_cast<void>(d.step(granted()));
  static_cast<void>(d.step(StopDeadlineReached{}));
  CHECK(effect_names(d.step(StartDeclined{})) == "retry");
  CHECK(effect_names(d.step(granted())) == "spawn");
  static_cast<void>(d.step(Started{}));
  static_cast<void>(d.step(CommandEnded{{.value = 3}}));
  CHECK(effect_names(d.step(ProcessesEnded{})) == "release");
  const auto effects = d.step(Released{});
  CHECK(find<Finish>(effects)->verdict.ending == Ending::command_exited);
}

/// Checks that the guard is killed exactly once, at `when`.
void check_guard_killed_at(Driver& d, TimePoint when) {
  CHECK(d.s.wakeup() == when);
  CHECK(effect_names(d.after(when - d.now - ms(1))).empty());
  CHECK(effect_names(d.after(ms(1))) == "kill_guard");
  CHECK(effect_names(d.after(ms(1))).empty());
}

TEST_CASE("a guard that hangs before exec is killed at the stop deadline, which is a loss") {
  Driver d;
  static_cast<void>(d.step(granted()));
  check_guard_killed_at(d, deadlines_for(kValid, config().timing).stop);
  CHECK(effect_names(d.step(GuardDied{})) == "kill");
  CHECK(effect_names(d.step(ProcessesEnded{})) == "release");
  const auto effects = d.step(Released{});
  CHECK(find<Finish>(effects)->verdict.ending == Ending::lost);
}

TEST_CASE("the guard is killed if the job outlives the kill deadline by half the margin") {
  const Duration half = config().timing.kill_margin / 2;
  Driver d = running();
  check_guard_killed_at(d, deadlines_for(kValid, config().timing).kill + half);
  CHECK(d.s.wakeup().is_never());
  SupervisionConfig c = config();
  c.max_run = ms(100);
  Driver limited = running(c);
  CHECK(effect_names(limited.after(ms(100))).empty());
  // The lease is still valid, so the guard has until it must report survivors.
  CHECK(effect_names(limited.after(c.timing.kill_after)).empty());
  CHECK(effect_names(limited.after(half)).empty());
  CHECK(effect_names(limited.after(c.timing.kill_margin + Duration::seconds(3) - half)) ==
        "kill_guard");
}

TEST_CASE("after a pause of the runner, the guard's timeout counts from the end of the pause") {
  SupervisionConfig c = config();
  c.max_run = ms(100);
  c.timing.kill_after = ms(100);
  const Duration timeout = c.timing.kill_margin + Duration::seconds(3);
  Driver d = running(c);
  CHECK(d.s.wakeup() == kT0 + ms(200));
  CHECK(effect_names(d.after(timeout + Duration::seconds(1))).empty());
  CHECK(effect_names(d.after(timeout - ms(1))).empty());

  // The guard has resumed, and begins the grace period.
  static_cast<void>(d.step(MaxRunReached{}));
  CHECK(effect_names(d.after(c.timing.kill_after)).empty());
  CHECK(effect_names(d.after(timeout - ms(1))).empty());
  CHECK(effect_names(d.after(ms(1))) == "kill_guard");
}

TEST_CASE("for a stop requested before exec, the guard's timeout counts from COMMAND's start") {
  SupervisionConfig c = config();
  c.kill_after_signal = true;
  Driver d(c);
  static_cast<void>(d.step(granted()));
  CHECK(effect_names(d.step(SignalArrived{.number = SIGTERM})) == "record stop forward");
  // The exec took longer than the grace period.
  static_cast<void>(d.after(c.timing.kill_after + c.timing.kill_margin + Duration::seconds(4)));
  CHECK(effect_names(d.step(Started{})).empty());
  CHECK(effect_names(d.after(ms(0))).empty());
  CHECK(effect_names(d.after(c.timing.kill_margin + Duration::seconds(3))) == "kill_guard");
}

TEST_CASE("only deadlines that move earlier are published as urgent") {
  Driver d = running();
  auto effects = d.step(Extended{kValid + Duration::seconds(1)});
  CHECK_FALSE(find<Publish>(effects)->urgent);
  effects = d.step(Extended{kValid});
  CHECK(find<Publish>(effects)->urgent);
}

TEST_CASE("each Refusal maps to its Ending") {
  for (const auto& [why, ending] :
       {std::pair{Refusal::held, Ending::held}, std::pair{Refusal::contended, Ending::unavailable},
        std::pair{Refusal::unavailable, Ending::unavailable},
        std::pair{Refusal::denied, Ending::denied},
        std::pair{Refusal::misconfigured, Ending::misconfigured},
        std::pair{Refusal::not_joined, Ending::not_joined}}) {
    Driver d;
    const auto effects = d.step(GaveUp{why});
    CHECK(find<Finish>(effects)->verdict.ending == ending);
  }
}

}  // namespace
}  // namespace redlock::core
