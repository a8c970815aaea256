#include "run/preflight.h"

#include <algorithm>
#include <array>
#include <functional>
#include <string>
#include <type_traits>

#include "client/batch_client.h"
#include "guard/nesting.h"
#include "job/read_job.h"
#include "os/child_process.h"
#include "os/procfs.h"
#include "render/occurrence_text.h"
#include "report/command_text.h"
#include "run/exec_prediction.h"
#include "run/first_failure.h"
#include "run/service_manager.h"
#include "store/token.h"

namespace redlock::run {
namespace {

/// Reads the job and returns `query`'s result, or Answer() if the child fails. It uses a child
/// process because the client ignores signals while it waits, and the run must stay interruptible.
template <class Answer, class Query>
Answer query_job(const config::Config& config, const ProcessContext& context, const Query& query) {
  static_assert(std::is_trivially_copyable_v<Answer>);
  const auto read = [&] {
    client::BatchClient client(config.servers, config.lock.timing, context.tls.get(),
                               context.signals);
    const Answer answer = query(job::read_job(config, client), client);
    return std::string(reinterpret_cast<const char*>(&answer), sizeof answer);
  };

  Answer answer{};
  if (const auto bytes = os::call_in_child(read, Duration::infinite(), os::ChildDescriptors::kept))
    bytes->copy(reinterpret_cast<char*>(&answer), sizeof answer);
  return answer;
}

/// Whether an outer run holds the lock. REDLOCK_TOKEN alone does not prove that, because at(1) and
/// daemons keep the environment after that run has ended.
bool is_nested(const config::Config& config, const ProcessContext& context) {
  const auto leases = guard::find_outer_leases(config.lock, config::get_process_env);
  if (leases.empty()) return false;

  const auto find_lease = [&leases](const job::Job& job, client::BatchClient&) {
    const auto is_held = [&job](const auto& lease) {
      return job.lock().may_be_running(store::parse_token(lease.token.get()).run);
    };
    return std::ranges::any_of(leases, is_held);
  };
  return query_job<bool>(config, context, find_lease);
}

/// An option on the command line that only the run that holds the lock can apply; empty if there is
/// none. A preset does not count, because the outer run usually has the same one.
std::string option_for_outer_run(const config::LockConfig& lock) {
  if (lock.occurrence.exists())
    return lock.occurrence.details.schedule.empty() ? "--once-for" : "--schedule";

  for (const config::LockConfig::HoldOption& option : lock.hold_options) {
    if (!option.is_preset) return "--" + option.name;
  }
  return {};
}

/// What a run does if its COMMAND cannot be executed.
struct Decision {
  enum class Action { fail, proceed, skip } action = Action::fail;
  /// For `skip`: where and when the occurrence has succeeded, as a C string.
  std::array<char, 1024> origin = {};
};

Decision resolve_exec_error(const config::Config& config, const job::Job& job,
                            client::BatchClient& client) {
  const bool is_done = config.lock.occurrence.exists() && job.occurrence &&
                       job.occurrence->state == job::OccurrenceStatus::State::done;
  if (is_done) {
    Decision skip{Decision::Action::skip};
    render::origin_text(job.occurrence->starts.front())
        .copy(skip.origin.data(), skip.origin.size() - 1);
    return skip;
  }

  // Wait if the lock is held or paused, because a deployment may be replacing the program.
  if (config.lock.wait > Duration() && job.is_available == job::Answer::no)
    return {Decision::Action::proceed};

  // Check again, because such a deployment may have finished since the first check.
  const int error = predict_exec_error(config.tree.command.front());
  if (error == 0) return {Decision::Action::proceed};

  record_first_failure(config, job, error, client);
  return {Decision::Action::fail};
}

StepResult check_command(const config::Config& config, ProcessContext& context, Log& log) {
  const int error = predict_exec_error(config.tree.command.front());
  if (error == 0) return std::nullopt;

  const std::string problem = report::exec_error_text(config, error);
  const auto decision =
      query_job<Decision>(config, context, std::bind_front(resolve_exec_error, std::cref(config)));

  if (decision.action == Decision::Action::proceed) {
    log.warning(problem + "; checking again when the lock is acquired");
    context.rechecks_command = true;
    return std::nullopt;
  }

  if (decision.action == Decision::Action::fail) {
    log.error(problem);
    return {{{core::Ending::not_executable, error}, {config::exec_failure_code(error)}}};
  }

  log.warning(render::already_done_text(config.lock, decision.origin.data()));
  log.warning(problem);
  notify_already_done(config.tree, config::get_process_env);
  return {{{core::Ending::already_done}, {0}}};
}

}  // namespace

StepResult preflight(const config::Config& config, ProcessContext& context, Log& log) {
  if (!os::prepare_procfs()) {
    log.error(
        "/proc does not show this pid namespace, so the processes of COMMAND cannot be tracked; "
        "mount a new /proc, for example with unshare --mount-proc");
    return {{{core::Ending::not_started}, {config::kExitOsError}}};
  }

  const std::string option = option_for_outer_run(config.lock);
  if (!option.empty() && is_nested(config, context)) {
    log.error(
        option +
        " cannot be used in a nested run: REDLOCK_TOKEN shows that an outer redlock-run holds "
        "this lock; move the option to that run, or use another NAME");
    return {{{core::Ending::misconfigured}, {config::kExitUsage}}};
  }

  return check_command(config, context, log);
}

}  // namespace redlock::run
