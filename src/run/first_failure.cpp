#include "run/first_failure.h"

#include <unistd.h>

#include <cstddef>

#include "base/wall_time.h"
#include "os/clock.h"
#include "os/entropy.h"
#include "os/identity.h"
#include "run/parameters.h"
#include "store/lease_scripts.h"
#include "store/token.h"

namespace redlock::run {
namespace {

/// Writes the history entry and the start with the release script, but does not touch the lock key.
class FailureUpdate : public client::Pipeline {
 public:
  FailureUpdate(const store::LeaseParameters& lease, int error, std::size_t /*index*/)
      : Pipeline(Routing::follow) {
    store::Request history;
    history.kind = core::RequestKind::release;
    history.attempt = core::Attempt(1);
    history.end = {.verdict = {core::Ending::not_executable, error}, .took = {}};
    store::Request start = history;
    history.history_only = true;
    send(store::script_command(lease, history), [](const redis::Reply&) {});
    if (lease.occurrence.empty()) return;

    start.start_only = true;
    start.archives = false;
    start.start = {
        .run = lease.run_id, .attempt = start.attempt, .state = core::Start::State::cancelled};
    send(store::script_command(lease, start), [](const redis::Reply&) {});
  }
};

}  // namespace

void record_first_failure(const config::Config& config, const job::Job& job, int error,
                          client::BatchClient& client) {
  const config::OccurrenceConfig& occurrence = config.lock.occurrence;
  const WallTime now = os::wall_now();
  const bool is_scheduled = !occurrence.details.schedule.empty();
  // Without a schedule, a run that only the record has must not make a broken job look healthy.
  const bool has_run = job.schedule ? job.last_run() != nullptr : !job.history.runs.empty();
  const bool is_monitored = is_scheduled ? job.schedule.has_value() : has_run;

  // Store nothing if the servers know the job, the run is late, or the lock is not known to be free
  // and unpaused. In the last two cases the run would have been skipped anyway.
  const bool is_late = occurrence.until_late(os::wall_now_ms()) < Duration();
  if (is_monitored || is_late || job.is_available != job::Answer::yes) return;

  store::LeaseParameters lease = lease_parameters(config, os::random_id());
  lease.token = [&lease, now](core::Attempt attempt) {
    return store::make_token(lease.run_id, attempt,
                             {.host = os::host_name(), .pid = ::getppid(), .since = now});
  };
  client.query<FailureUpdate>(client::Scope::one, lease, error);
}

}  // namespace redlock::run
