// Supports the entries of intended.h for failed jobs that a release has not reported as overdue.
#pragma once

#include <algorithm>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>

#include "e2e/compatibility/differential/comparison.h"
#include "support/phrases.h"

namespace redlock::test::differential {

/// True if the job of the previous step has succeeded recently, and a run with --schedule has
/// failed since its last success. The holder, if any, has run the same job before that step.
inline bool follows_failure_after_success(const Comparison& c) {
  if (c.previous == nullptr) return false;
  const Observation& result = *c.previous_result;
  if (result.ran && result.status == exit_with(0)) return false;

  const Job* job = c.scenario.job(c.previous->name);
  const std::optional<Step>& holder = c.scenario.holder;
  const bool has_holder_failed = holder && contains(holder->command.back(), "exit ");
  const bool has_succeeded =
      (job != nullptr && job->has_just_succeeded()) || (holder && !has_holder_failed);
  if (!has_succeeded) return false;

  if (has_holder_failed && holder->has("--schedule")) return true;
  return c.previous->has("--schedule") && (result.ran || result.could_not_execute());
}

/// `output` of `step`, without the text that reports the job `name` as overdue.
inline Words without_overdue_text(const Words& output, const Step& step, const std::string& name) {
  Words rest;
  for (const std::string& line : output) {
    if (line.starts_with(name + ": " + phrase::kOverdueBy)) continue;
    if (step.name == name && line.starts_with(phrase::kOverdueBy)) continue;

    const bool is_table_row = line.starts_with(name + "  ");
    rest.push_back(is_table_row ? line.substr(0, line.find("; " + phrase::kOverdueBy)) : line);
  }
  return rest;
}

/// True if both texts contain a normalized time, and the one in `text` is earlier.
inline bool has_earlier_time(const std::string& text, const std::string& other) {
  const std::string start = "now+<";
  if (!contains(text, start) || !contains(other, start)) return false;

  const auto hours = [&](const std::string& s) {
    return std::stol(s.substr(s.find(start) + start.size()));
  };
  return hours(text) < hours(other);
}

/// Allows the job `name` to be due earlier, or overdue, in text. Returns true if it is overdue.
inline bool allow_overdue_text(Comparison& c, const std::string& name) {
  if (without_overdue_text(c.old.output, c.step, name) != c.old.output) return false;
  const Words original =
      std::exchange(c.now.output, without_overdue_text(c.now.output, c.step, name));
  const bool is_overdue = c.now.output != original;

  // With --overdue, a job that passes the check has a line with its due time.
  const auto has_passed = [&](const std::string& line) {
    return line.starts_with(name + ": not overdue; due ");
  };
  if (is_overdue) std::erase_if(c.old.output, has_passed);
  const auto before = std::ranges::find_if(c.old.output, has_passed);
  const auto after = std::ranges::find_if(c.now.output, has_passed);
  if (before != c.old.output.end() && after != c.now.output.end() &&
      has_earlier_time(*after, *before))
    *before = *after;
  return is_overdue;
}

/// The same for JSON and metrics.
inline bool allow_overdue_members(Comparison& c, const std::string& name) {
  const std::string quoted = nlohmann::json(name).dump();
  bool is_overdue = false;
  for (auto& [path, before] : c.old.members) {
    const std::string object = path.substr(0, path.rfind('/'));
    const bool is_metric = contains(path, "_due_timestamp_seconds{name=" + quoted);
    if (!is_metric && c.now.value(object + "/name") != quoted) continue;

    const std::string after = c.now.value(path);
    if ((is_metric || path.ends_with("/due")) && has_earlier_time(after, before)) before = after;
    if (path.ends_with("/overdue") && before == "false" && after == "true") {
      before = after;
      is_overdue = true;
    }
  }
  return is_overdue;
}

/// In --status and --history, the job of the previous step may be due earlier than in the release,
/// and therefore overdue. Its other results, and those of all other jobs, must still agree.
inline void allow_overdue(Comparison& c) {
  if (!c.step.has_any({"--history", "--status"})) return;

  const bool in_text = allow_overdue_text(c, c.previous->name);
  const bool in_members = allow_overdue_members(c, c.previous->name);
  const bool is_check = c.step.has({"--overdue"}, [](const Setting& s) { return !s.is_preset(); });
  if (is_check && (in_text || in_members)) c.old.status = exit_with(1);
}

}  // namespace redlock::test::differential
