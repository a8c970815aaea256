// Recognizes one correction of 1.3.0 for intended.h: a scheduled run that fails makes the job
// overdue, even if an earlier success without that schedule has covered its time.
#pragma once

#include <nlohmann/json.hpp>
#include <optional>
#include <string>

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

/// This version may report the job `name` as overdue where the release does not, and with another
/// due time. The job's other results, and those of all other jobs, must still agree.
inline void allow_overdue(Comparison& c, const std::string& name) {
  if (without_overdue_text(c.old.output, c.step, name) != c.old.output) return;
  const Words output = without_overdue_text(c.now.output, c.step, name);
  bool is_reported = output != c.now.output;
  c.now.output = output;

  const std::string quoted = nlohmann::json(name).dump();
  for (auto& [path, value] : c.old.members) {
    const std::string object = path.substr(0, path.rfind('/'));
    const bool is_member = c.now.value(object + "/name") == quoted &&
                           (path == object + "/due" || path == object + "/overdue");
    const bool is_metric = contains(path, "_due_timestamp_seconds{name=" + quoted);
    if (is_member || is_metric) value = c.now.value(path);
    if (is_member && value == "true") is_reported = true;
  }

  // The check then fails, and no longer lists the job as not overdue.
  if (!is_reported || !c.step.has("--overdue")) return;
  c.old.status = exit_with(1);
  std::erase_if(c.old.output,
                [&](const std::string& line) { return line.starts_with(name + ": not overdue"); });
}

}  // namespace redlock::test::differential
