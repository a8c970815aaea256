#include "core/received_signals.h"

#include <algorithm>

namespace redlock::core {
namespace {

constexpr Duration kHupWindow = Duration::seconds(10);

}  // namespace

bool requests_termination(int signal) {
  return signal == SIGTERM || signal == SIGINT || signal == SIGQUIT;
}

bool terminates_by_default(int signal) {
  constexpr int kOthers[] = {SIGCHLD, SIGCONT, SIGPIPE, SIGTSTP,
                             SIGTTIN, SIGTTOU, SIGURG,  SIGWINCH};
  return !std::ranges::contains(kOthers, signal);
}

bool may_stop_job(int signal) {
  return signal == SIGHUP || requests_termination(signal);
}

void ReceivedSignals::add(TimePoint now, const SignalArrived& signal) {
  const bool is_sent_to_command = !has_exited_ && !signal.from_kernel;
  if (is_sent_to_command) sent_.set(static_cast<std::size_t>(signal.number));
  if (terminates_by_default(signal.number)) last_fatal_ = signal.number;
  if (!may_stop_job(signal.number)) return;

  // COMMAND's status does not show that a later signal may have interrupted its leftover processes.
  if (has_exited_) forwarded_ = signal.number;
  if (signal.number == SIGHUP) return add_hup(now, signal);

  // A key press is not reported, because interactive programs handle it without exiting.
  if (is_sent_to_command) forwarded_ = signal.number;
  if (!termination_) termination_ = {.at = now, .follows_exit = has_exited_};
  termination_->signal = signal.number;
}

void ReceivedSignals::add_hup(TimePoint now, const SignalArrived& signal) {
  if (signal.from_kernel && !signal.delivered_to_command && !has_exited_)
    command_missed_hangup_ = true;

  if (hups_until_ <= now)
    hups_ = {.signal = SIGHUP, .at = now, .follows_exit = has_exited_, .may_be_reload = true};
  hups_until_ = std::max(hups_until_, now + kHupWindow);

  // The kernel sends HUP only if a terminal or a shell is gone.
  if (!signal.has_terminal && !signal.from_kernel) return;
  hups_.may_be_reload = false;
  if (signal.is_caught && !has_exited_) hups_until_ = TimePoint::never();
}

void ReceivedSignals::on_exit(TimePoint at) {
  has_exited_ = true;
  on_end(at);
}

void ReceivedSignals::on_end(TimePoint at) {
  if (at < hups_until_ && !has_hangup_stop()) hup_stop_ = hups_;
}

const std::optional<StopCause>& ReceivedSignals::stop() const {
  if (!termination_) return hup_stop_;
  return has_hangup_stop() && hup_stop_->at < termination_->at ? hup_stop_ : termination_;
}

}  // namespace redlock::core
