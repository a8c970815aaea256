#include "inspect/occurrence_success.h"

#include "inspect/job_query.h"

namespace redlock::inspect {

std::optional<core::Start> query_success(const config::Config& config,
                                         client::BatchClient& client) {
  for (const JobData& copy : query_job(config, client)) {
    for (const store::Occurrence& occurrence : copy.record.occurrences) {
      if (occurrence.id != config.lock.occurrence.id) continue;
      if (const core::Start* const success = core::find_success(occurrence.starts)) return *success;
    }
  }
  return std::nullopt;
}

}  // namespace redlock::inspect
