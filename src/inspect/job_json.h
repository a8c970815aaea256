// The parts of a job that several actions print as JSON. Members are a stable interface. The caller
// can add more to each result.
#pragma once

#include "base/json.h"
#include "config/config.h"
#include "job/job.h"

namespace redlock::inspect {

/// An object with the members `name` and `key`.
JsonObject job_json(const std::string& name, const LockKey& key);
/// The name, the key, the state and any holder of `lock`, which belongs to `job`.
JsonObject lock_json(const job::Job& job, const job::Lock& lock);
/// The JSON counterpart of status_text(): the lock or its slots on each server, and the pause.
JsonObject status_json(const job::Job& job);
std::string run_json(const job::Run& run);

/// Adds `pause` if the job is paused.
void add_pause(JsonObject& object, const job::Job& job);
/// Adds the state, the schedule with its times, and the last failure.
void add_job_state(JsonObject& object, const job::Job& job, Duration tolerance);
/// Adds `missed` if there are missed times. Finding them is too slow for a listing.
void add_missed_times(JsonObject& object, const job::Job& job, Duration tolerance);

/// The object of --history with the options in `config`. `may_miss_jobs` is that of job::OnJob.
std::string history_json(const config::Config& config, const job::Job& job, bool may_miss_jobs);

}  // namespace redlock::inspect
