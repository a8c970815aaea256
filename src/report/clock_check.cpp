#include "report/clock_check.h"

#include <algorithm>
#include <cstdlib>

#include "store/token.h"

namespace redlock::report {

void ClockCheck::on_request(const core::Send& send, std::int64_t now) {
  if (send.request.reads_starts) sent_[send.server.get()] = now;
}

void ClockCheck::on_reply(const core::ServerReply& reply, std::int64_t now) {
  const core::Outcome& outcome = reply.outcome;
  if (!outcome.starts) return;
  // The server has executed the request at some time in this interval. The time that gives the
  // smallest offset is assumed, so that a delay is not mistaken for a wrong clock.
  const std::int64_t sent = std::min(sent_[reply.server.get()], now);
  if (const std::optional<std::int64_t> time = outcome.server_time)
    offsets_[reply.server.get()] = std::clamp(*time, sent, now) - *time;

  const std::optional<core::PastRun>& run = outcome.previous_run;
  const std::optional<store::Holder> origin = run ? store::parse_origin(run->origin) : std::nullopt;
  if (!origin || run->unfinished) return;
  const std::int64_t time = std::min<std::int64_t>(origin->since, 1LL << 40) + run->age.ms() / 1000;
  const std::int64_t offset = time - std::clamp(time, sent, now);
  if (!peer_ || std::abs(offset) < std::abs(peer_->offset)) peer_ = {*run, offset};
}

std::optional<std::int64_t> ClockCheck::server_offset() const {
  std::optional<std::int64_t> closest;
  for (const auto& [server, offset] : offsets_) {
    if (!closest || std::abs(offset) < std::abs(*closest)) closest = offset;
  }
  return closest;
}

}  // namespace redlock::report
