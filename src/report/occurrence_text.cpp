#include "report/occurrence_text.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/json.h"
#include "base/printable.h"
#include "os/signal_name.h"
#include "redis/lock_text.h"
#include "report/format.h"

namespace redlock::report {

std::string printable_occurrence(std::string_view id) {
  return printable(id, 1024);
}

std::string origin_text(const core::Start& start) {
  const std::optional<redis::Holder> origin = redis::parse_holder(start.token);
  if (!origin) return "on an unknown host";
  return fmt::format("on {} at {}", origin->host, local_time(origin->since));
}

std::string ending_text(const core::Start& start) {
  if (start.state == core::Start::State::succeeded) return "succeeded";
  if (start.state == core::Start::State::running) {
    return "recorded no result (it died or lost the lock)";
  }
  if (start.outcome == "failure") return fmt::format("exited with status {}", start.value);
  if (start.outcome == "killed") return "was terminated by " + os::signal_name(start.value);
  if (start.outcome == "max_run") return "exceeded --max-run";
  if (start.outcome == "lost") return "lost its lease";
  return "ended with the outcome " + start.outcome;
}

std::int64_t start_time(const core::Start& start) {
  return redis::parse_holder(start.token).value_or(redis::Holder()).since;
}

const core::Start& latest_start(const core::Starts& starts) {
  return *std::ranges::max_element(starts, {}, start_time);
}

std::string start_json(const core::Start& start) {
  const std::optional<redis::Holder> origin = redis::parse_holder(start.token);
  const std::optional<std::int64_t> value = start.value;
  const bool exited = start.outcome == "success" || start.outcome == "failure";
  return JsonObject()
      .json("host", origin ? json_string(origin->host) : "null")
      .number("pid", origin ? std::optional(origin->pid) : std::nullopt)
      .json("began", origin ? json_string(utc_time(origin->since)) : "null")
      .text("outcome", start.state == core::Start::State::running ? "unfinished" : start.outcome)
      .number("exit_status", exited ? value : std::nullopt)
      .number("signal", start.outcome == "killed" ? value : std::nullopt)
      .done();
}

}  // namespace redlock::report
