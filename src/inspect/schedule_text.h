// The schedule and the due time of a job as text. All results are printable.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "job/job.h"
#include "job/missed_times.h"

namespace redlock::inspect {

/// Describes `gap`: `missed 2026-12-25 02:30:00`, or `skipped by a pause: 3 times, from ...`.
std::string gap_text(const job::MissedTimes& gap);
/// Returns a text like `--schedule '30 2 * * *' in UTC`. The job must have a schedule.
std::string schedule_option_text(const job::Job& job);
/// Returns a text like `overdue by 9h30m`. The job must be overdue.
std::string overdue_text(const job::Job& job);
/// Why it is unknown whether `job`, which has a schedule, is overdue.
std::string undecided_text(const job::Job& job);
/// How to end the alarm of an overdue job, if its last run is a success that was not for a
/// scheduled time; otherwise empty.
std::string other_work_text(const job::Job& job);
/// A warning that recent runs alternate between two schedules, with the remedy; empty if not.
std::string alternation_text(const job::Job& job);

/// The schedule with the next run, any acknowledgment, whether the job is overdue, and the latest
/// `max_gaps` groups of missed times. The lines have no newline. Empty for a job without a
/// schedule.
std::vector<std::string> schedule_lines(const job::Job& job, std::size_t max_gaps);

}  // namespace redlock::inspect
