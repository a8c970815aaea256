#include "report/run_logger.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <variant>

#include "render/format.h"

namespace redlock::report {

RunLogger::RunLogger(const config::Config& config, const core::Run& run,
                     std::vector<std::string> servers, FailureReasons::Pending pending, Log& log)
    : servers_(std::move(servers)),
      reasons_(run.lease(), servers_, std::move(pending)),
      log_(log),
      acquire_(config, run, servers_, reasons_, log),
      lease_(config, run, servers_, reasons_, log),
      command_(config, run, log) {}

/// The order matters for Finish: the status line is cleared before a deferred error is logged.
template <typename Event>
void RunLogger::dispatch(const Event& event, [[maybe_unused]] TimePoint now) {
  if constexpr (requires { this->trace(event); }) {
    if (log_.is_enabled(LogLevel::debug)) trace(event);
  }
  if constexpr (requires { acquire_.on(event, now); }) acquire_.on(event, now);
  if constexpr (requires { lease_.on(event, now); }) lease_.on(event, now);
  if constexpr (requires { command_.on(event, now); }) command_.on(event, now);
}

void RunLogger::on_effect(const core::RunEffect& effect, TimePoint now) {
  std::visit([&](const auto& event) { this->dispatch(event, now); }, effect);
}

void RunLogger::on_input(const core::RunInput& input, TimePoint now) {
  std::visit([&](const auto& event) { this->dispatch(event, now); }, input);
}

void RunLogger::on_warning(const std::string& text) {
  if (logged_warnings_.insert(text).second) log_.warning(text);
}

void RunLogger::tick(TimePoint now) {
  lease_.tick(now);
  acquire_.tick(now);
}

TimePoint RunLogger::wakeup() const {
  return std::min(acquire_.wakeup(), lease_.wakeup());
}

void RunLogger::trace(const core::Send& send) {
  log_.debug(fmt::format("{}: {} #{}", servers_[send.server.get()],
                         render::name_of(send.request.kind), send.request.id.get()));
}

void RunLogger::trace(const core::ServerReply& reply) {
  log_.debug(fmt::format("{}: #{} {}{}{}", servers_[reply.server.get()], reply.request.get(),
                         render::name_of(reply.outcome.reply_code),
                         reply.outcome.reason.empty() ? "" : ": ", reply.outcome.reason));
}

void RunLogger::trace(const core::Notified& call) {
  log_.debug(fmt::format(
      "{}: {}", servers_[call.server.get()],
      call.turns > 0 ? "notified: another waiter is next" : "notified: this waiter is next"));
}

}  // namespace redlock::report
