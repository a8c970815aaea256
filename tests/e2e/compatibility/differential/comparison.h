// Compares one step of the previous release with the same step of this version.
#pragma once

#include <string>

#include "e2e/compatibility/differential/observation.h"

namespace redlock::test::differential {

struct Comparison {
  const Scenario& scenario;
  const Step& step;
  Observation old;
  Observation now;
  /// The servers have been left in different states, so later steps cannot be compared.
  bool diverged = false;

  bool reports(const std::string& phrase) const { return any_contains(now.errors, phrase); }

  void allow_anything() {
    old = now;
    diverged = true;
  }
  /// True if this version has answered after the servers returned, or has a reason to wait on.
  bool has_outlasted_outage() const {
    if (scenario.outage->length == Outage::Length::permanent) return now.end == End::still_waiting;
    if (now.end == End::after_return) return now.status != exit_with(69);
    const Job* job = scenario.job(step.name);
    return now.end == End::still_waiting && step.has_value("--wait", {"1h", "inf"}) &&
           job != nullptr && job->may_block();
  }
  /// True if `old` has given up during the outage. On a busy machine, even a brief one can
  /// outlast the second for which a run retries. Only the result shows that; see End.
  bool has_release_given_up() const {
    if (scenario.outage->length != Outage::Length::brief) return old.end < End::after_return;
    if (step.has_value("--on-error", {"skip"}) && old.status == exit_with(75)) return true;

    const bool ran_without_lock = old.ran && !any_contains(old.output, "locked");
    return old.status == exit_with(69) || ran_without_lock;
  }
  /// Where the release has given up during the outage, this version may wait for its end.
  void allow_longer_wait() {
    if (scenario.outage && has_release_given_up() && has_outlasted_outage()) allow_anything();
  }
  void allow_members(const std::string& prefix) {
    std::erase_if(old.members,
                  [&](const auto& member) { return member.first.starts_with(prefix); });
  }
  void allow_new_error(const std::string& phrase) {
    if (old.errors.empty()) erase_lines(now.errors, phrase);
  }
  void allow_removed_error(const std::string& phrase) {
    if (now.errors.empty()) erase_lines(old.errors, phrase);
  }

  /// Describes how `now` breaks what `old` has offered; empty if it does not. Members may be added.
  std::string differences() const {
    std::string found;
    const auto compare = [&found](const std::string& what, const std::string& before,
                                  const std::string& after) {
      if (before != after) found += what + "\n  before: " + before + "\n  now:    " + after + "\n";
    };
    compare("status", old.status, now.status);
    compare("end", name_of(old.end), name_of(now.end));
    compare("COMMAND ran", old.ran ? "yes" : "no", now.ran ? "yes" : "no");
    compare("output", joined(old.output), joined(now.output));
    const bool mail_differs = step.has("--quiet") && old.errors.empty() != now.errors.empty();
    if (!found.empty() || mail_differs) {
      compare("standard error", joined(old.errors), joined(now.errors));
      return found;
    }
    for (const auto& [path, value] : old.members) compare(path, value, now.value(path));
    return found;
  }

 private:
  static void erase_lines(Words& lines, const std::string& phrase) {
    std::erase_if(lines, [&](const std::string& line) { return contains(line, phrase); });
  }
  static std::string joined(const Words& lines) {
    std::string text;
    for (const std::string& line : lines) text += "\n    " + line;
    return text;
  }
};

}  // namespace redlock::test::differential
