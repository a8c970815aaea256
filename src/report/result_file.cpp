#include "report/result_file.h"

#include <fmt/format.h>

#include <algorithm>
#include <variant>

#include "base/assert.h"
#include "base/json.h"
#include "base/wall_time.h"
#include "os/clock.h"
#include "render/format.h"
#include "render/occurrence_text.h"

namespace redlock::report {
namespace {

const char* loss_name(core::Loss loss) {
  switch (loss) {
    case core::Loss::expired:
      return "expired";
    case core::Loss::foreign:
      return "foreign";
    case core::Loss::gone:
      return "gone";
  }
  RR_UNREACHABLE();
}

std::string command_json(const core::CommandStatus& status, Duration ran) {
  const std::optional<std::int64_t> value = status.value;
  return JsonObject()
      .number("exit_status", status.signalled ? std::nullopt : value)
      .number("signal", status.signalled ? value : std::nullopt)
      .number("ran_ms", ran.ms())
      .done();
}

std::string past_run_json(const core::PastRun& run) {
  const core::Origin& origin = run.origin;
  return JsonObject()
      .text("host", origin.host)
      .number("pid", origin.pid)
      .text("began", utc_time(origin.since))
      .done();
}

std::string server_json(const RunRecord::Server& server) {
  JsonObject one;
  one.text("server", server.name).text("last_answer", render::name_of(server.reply_code));
  if (!server.reason.empty()) one.text("reason", server.reason);
  return one.done();
}

}  // namespace

void Recorder::on_input(const core::RunInput& input, TimePoint now) {
  if (std::holds_alternative<core::Begin>(input)) {
    began_ = now;
    record_.began = os::wall_now_ms();
  } else if (std::holds_alternative<core::Started>(input)) {
    started_ = now;
    record_.recorded = false;
  } else if (const auto* ended = std::get_if<core::CommandEnded>(&input)) {
    record_.command = ended->status;
    if (started_) record_.ran = now - *started_;
  } else if (std::holds_alternative<core::StopDeadlineReached>(input)) {
    record_.loss = record_.loss.value_or(core::Loss::expired);
  }
}

void Recorder::on_effect(const core::RunEffect& effect, TimePoint now) {
  if (const auto* granted = std::get_if<core::Granted>(&effect)) {
    granted_ = now;
    valid_until_ = granted->valid_until;
    record_.fence = granted->fence;
    record_.unfinished_run = run_.lease().unfinished_run();
    const std::uint32_t slots = run_.lease().config().slots;
    if (slots > 1) record_.slot = core::slot_of(granted->attempt, slots) + 1;
  } else if (const auto* extended = std::get_if<core::Extended>(&effect)) {
    record_renewal(extended->valid_until, now);
  } else if (const auto* retaken = std::get_if<core::Retaken>(&effect)) {
    record_.fence = retaken->fence;
    record_.loss = core::Loss::gone;
  } else if (const auto* lost = std::get_if<core::Lost>(&effect)) {
    record_.loss = lost->why;
  } else if (const auto* released = std::get_if<core::Released>(&effect)) {
    if (!record_.loss) record_.loss = released->loss;
    if (started_) record_.recorded = released->recorded;
  }
}

/// Counts each renewal once, although the reply of every server can extend the lease a little.
void Recorder::record_renewal(TimePoint valid_until, TimePoint now) {
  if (valid_until - valid_until_ < run_.lease().config().timing.renew_interval / 2) return;

  ++record_.renewals;
  const Duration left = valid_until_ - now;
  record_.min_remaining = std::min(record_.min_remaining.value_or(left), left);
  valid_until_ = valid_until;
}

RunRecord Recorder::record(TimePoint now) const {
  RunRecord record = record_;
  record.ended = os::wall_now_ms();
  record.waited = granted_.value_or(now) - began_;
  if (granted_) record.held = now - *granted_;
  if (!granted_) record.unfinished_run = run_.lease().unfinished_run();
  record.other_starts = run_.lease().other_starts();

  for (std::size_t i = 0; i < urls_.size(); ++i) {
    const core::ServerReport& report = run_.lease().report(ServerIndex(i));
    // Name the servers without their database, because other programs compare these names.
    record.servers.push_back({urls_[i].display(), report.reply_code, report.reason});
  }
  return record;
}

std::string result_text(const config::LockConfig& lock, const RunRecord& record,
                        const core::Verdict& verdict, const config::ProcessExit& end) {
  const auto fence = static_cast<std::int64_t>(record.fence.get());
  JsonObject object;
  object.text("name", lock.name.get())
      .text("key", lock.key.get())
      .text("outcome", core::result_name(verdict))
      .number("exit_status", end.code)
      .text("began", utc_time(whole_seconds(record.began)))
      .text("ended", utc_time(whole_seconds(record.ended)))
      .number("waited_ms", record.waited.ms())
      .number("held_ms", record.held.ms())
      .json("command", record.command ? command_json(*record.command, record.ran) : "null")
      .number("fencing_token", fence == 0 ? std::nullopt : std::optional(fence));

  if (record.slot > 0) object.number("slot", record.slot);
  if (lock.occurrence.exists()) {
    object.text("occurrence", lock.occurrence.id)
        .json("recorded", record.recorded ? fmt::to_string(*record.recorded) : "null")
        .json("other_attempts", json_array(record.other_starts, render::start_json));
  }
  if (!record.skip_reason.empty()) object.text("skip_reason", record.skip_reason);
  if (verdict.forwarded_signal != 0) object.number("forwarded_signal", verdict.forwarded_signal);
  if (record.unfinished_run) object.json("unfinished_run", past_run_json(*record.unfinished_run));

  object.number("renewals", record.renewals)
      .number("least_left_ms",
              record.min_remaining ? std::optional(record.min_remaining->ms()) : std::nullopt)
      .json("lost", record.loss ? json_string(loss_name(*record.loss)) : "null")
      .json("servers", json_array(record.servers, server_json));
  return object.done() + '\n';
}

}  // namespace redlock::report
