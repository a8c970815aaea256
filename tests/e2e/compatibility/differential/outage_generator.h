// Generates scenarios with one step and an outage, from the options that limit a wait.
#pragma once

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <random>
#include <string>
#include <vector>

#include "e2e/compatibility/differential/scenario.h"

namespace redlock::test::differential {

/// A fault in the limits often needs five conditions at once, which random choices rarely meet.
/// The main conditions therefore take every combination in turn, and only the others are random.
class OutageGenerator {
 public:
  /// So many consecutive scenarios include every combination.
  static constexpr std::size_t kCycle = 200;

  explicit OutageGenerator(std::uint64_t seed) : random_(seed), combination_(random_() % kCycle) {}

  Scenario next() {
    // Every fifth scenario has a rarer kind of outage, and a random combination.
    const bool is_rare = ++count_ % 5 == 0;
    if (!is_rare) combination_ += kStride;
    digits_ = is_rare ? random_() % kCycle : combination_;

    Scenario scenario{.servers = chance(30) ? Servers::one : Servers::three};
    Outage& outage = scenario.outage.emplace();
    outage.servers = scenario.servers == Servers::one ? 1 : pick({2U, 2U, 3U});
    outage.kind = chance(70) ? Outage::Kind::stopped : Outage::Kind::silent;
    outage.length = in_turn({Length::brief, Length::long_lasting});
    if (is_rare) vary(outage);

    const bool is_held = in_turn({false, true});
    if (outage.begin == Begin::in_queue || (outage.begin == Begin::before_step && is_held)) {
      scenario.jobs.push_back({"job", Past::held});
    } else if (outage.begin == Begin::before_step && chance(25)) {
      const Past past =
          pick({Past::id_done, Past::id_failed, Past::scheduled_held, Past::scheduled_done});
      scenario.jobs.push_back({"job", past});
    }
    scenario.steps.push_back(run(outage.begin));
    return scenario;
  }

  /// Every combination of a rejected login, a step, and a timeout that a retry would reach.
  static std::vector<Scenario> rejections() {
    const Step monitor{{{"--quiet"}, {"--history"}, {"--overdue", "15m"}, {"--remind", "12h"}}};
    const Step plain{{{"--quiet"}}, "job", {"./job"}};
    const Step scheduled{{{"--quiet"}, {"--schedule", kDueNow}}, "job", {"./job"}};

    std::vector<Scenario> scenarios;
    for (const Outage::Kind kind : {Outage::Kind::no_password, Outage::Kind::wrong_password}) {
      for (Step step : {monitor, plain, scheduled}) {
        step.settings.push_back({"--connect-timeout", "10"});
        scenarios.push_back({.outage = Outage{kind, Length::permanent}, .steps = {step}});
      }
    }
    return scenarios;
  }

 private:
  using Begin = Outage::Begin;
  using Length = Outage::Length;
  enum class Occurrence { none, id, due_now, soon_too_late, long_ago };

  /// Has no factor in common with the 160 combinations, and changes all conditions often.
  static constexpr std::size_t kStride = 37;

  // The distributions of <random> differ between libraries, and a seed must be portable.
  bool chance(unsigned percent) { return random_() % 100 < percent; }
  template <class T>
  T pick(std::initializer_list<T> items) {
    return items.begin()[random_() % items.size()];
  }
  /// Chooses by the next digit of the combination's number.
  template <class T>
  T in_turn(std::initializer_list<T> items) {
    const T item = items.begin()[digits_ % items.size()];
    digits_ /= items.size();
    return item;
  }

  void vary(Outage& outage) {
    if (chance(25)) outage.servers = 1;
    outage.begin =
        pick({Begin::before_step, Begin::before_step, Begin::in_queue, Begin::in_command});
    // A holder would lose its lock close to the end of the observation.
    if (outage.begin != Begin::in_command && chance(outage.begin == Begin::in_queue ? 25 : 85))
      outage.length = Length::permanent;
  }

  /// Each limit is absent, ends within a long outage, outlasts the observation, or is infinite.
  Step run(Begin begin) {
    Step step{.name = "job", .command = {"./job"}};
    const auto add = [&step](const Setting& setting) { step.settings.push_back(setting); };
    if (begin == Begin::in_queue) {
      add({"--wait", pick({"1h", "inf"})});
    } else if (chance(25)) {
      add({"--wait", pick({"2", "2", "1h", "inf"})});
    } else if (chance(40)) {
      add({"--nonblock"});
    }
    if (const std::string timeout = in_turn({"", "2", "1h", "inf"}); !timeout.empty())
      add({"--connect-timeout", timeout, pick({Form::argument, Form::file})});
    if (in_turn({false, true})) {
      add({"--on-error", "run"});
    } else if (chance(20)) {
      add({"--on-error", "skip"});
    }
    if (chance(50)) add({"--quiet"});

    const Occurrence occurrence = in_turn({Occurrence::none, Occurrence::id, Occurrence::due_now,
                                           Occurrence::soon_too_late, Occurrence::long_ago});
    if (occurrence == Occurrence::none) return step;
    if (occurrence == Occurrence::id) {
      add({"--once-for", "v1"});
      return step;
    }
    add({"--schedule", occurrence == Occurrence::long_ago ? daily_schedule() : kDueNow});
    // An outage that begins later requires a step that gets that far.
    if (begin != Begin::before_step) return step;
    if (occurrence == Occurrence::soon_too_late) {
      add({"--max-delay", kEndsSoon});
    } else if (chance(40)) {
      add({"--max-delay", "10m"});
    }
    return step;
  }

  std::mt19937_64 random_;
  std::size_t combination_;
  std::size_t count_ = 0;
  std::size_t digits_ = 0;
};

}  // namespace redlock::test::differential
