// The phrases of the program's messages that three or more test files expect, grouped by the source
// file that prints them. To reword one, change that file and this one.
//
// A test spells a phrase out only if it comes from elsewhere: from the previous release, a
// stored value, or another message with the same words.
#pragma once

#include <string>

namespace redlock::test::phrase {

// admin/job_name.cpp
inline const std::string kNoSuchJob = "no job has this name";

// cli/environment_variables.cpp
inline const std::string kUnknownVariable = "unknown variable";

// cli/suggestions.cpp and cli/operand_checks.cpp
inline const std::string kDidYouMean = "did you mean ";

// inspect/job_text.cpp
inline const std::string kExitStatus = "exit status ";
inline const std::string kLastRun = "last run ";
inline const std::string kNoEndRecorded = "no end recorded";
inline const std::string kSlotsHeld = "slots held";

// inspect/schedule_text.cpp
inline const std::string kOverdueBy = "overdue by ";

// job/read_job.cpp and store/occurrences.cpp
inline const std::string kInvalidValue = "does not contain a valid";

// monitor/evaluation.cpp
inline const std::string kNoSuccessRecorded = "no success recorded";

// monitor/remind.cpp
inline const std::string kNoEarlierState = "this check has no earlier state";

// os/replace_file.cpp
inline const std::string kCannotWrite = "cannot write ";

// redis/errors.cpp
inline const std::string kRequiresPassword = "requires a password";

// render/holder_text.cpp
inline const std::string kHeldBy = "held by ";
inline const std::string kPausedBy = "paused by ";
inline const std::string kRemovedWithBreak = "removed with --break";

// render/occurrence_text.cpp
inline const std::string kAlreadyDone = "already done";
inline const std::string kExitedWithStatus = "exited with status ";
inline const std::string kRecordedNoResult = "recorded no result";

// report/acquire_logger.cpp
inline const std::string kWaitingFor = "waiting for ";
inline const std::string kWaitingUpTo = "waiting up to ";

// report/command_logger.cpp and render/occurrence_text.cpp
inline const std::string kTerminatedBy = "terminated by ";

// report/command_text.cpp
inline const std::string kHoldingUntilExit = "holding the lock until they exit";

// report/incident_text.cpp
inline const std::string kDidNotStartWithin = "did not start within ";
inline const std::string kHasFailed = "has failed: COMMAND exited with status ";
inline const std::string kRepeatedStartSkipped = "repeated start skipped";
inline const std::string kTakenByOtherWork = "the lock is taken by other work";
inline const std::string kWasSkipped = "was skipped";

// report/lease_logger.cpp
inline const std::string kLeaseLost = "lease lost";
inline const std::string kNotReleased = "not released";

// Any request that has timed out; see redis/query.cpp and report/server_warnings.cpp.
inline const std::string kNoReply = "no reply";

}  // namespace redlock::test::phrase
