#include "render/occurrence_text.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/json.h"
#include "base/printable.h"
#include "base/wall_time.h"
#include "os/signals.h"

namespace redlock::render {
namespace {

std::string shell_argument(std::string_view value, const char* placeholder) {
  if (value.starts_with('-') || printable_occurrence(value) != value) return placeholder;

  constexpr std::string_view kLiteral =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789+,-./:@_";
  if (!value.empty() && value.find_first_not_of(kLiteral) == std::string_view::npos)
    return std::string(value);

  std::string quoted = "'";
  for (const char c : value) {
    if (c == '\'') {
      quoted += R"('\'')";
    } else {
      quoted += c;
    }
  }
  return quoted + '\'';
}

}  // namespace

std::string printable_occurrence(std::string_view id) {
  return printable(id, 1024);
}

std::string occurrence_name(std::string_view id) {
  return fmt::format("occurrence '{}'", printable_occurrence(id));
}

std::string origin_text(const core::Origin& origin) {
  return fmt::format("on {} at {}", origin.host, local_time(origin.since));
}

std::string origin_text(const core::Start& start) {
  return start.origin ? origin_text(*start.origin) : "on an unknown host";
}

std::string ending_text(const core::Start& start) {
  if (start.state == core::Start::State::succeeded) {
    const int signal = start.details.forwarded_signal;
    return signal == 0 ? "succeeded" : "exited with status 0 after " + os::signal_name(signal);
  }
  if (start.state == core::Start::State::running) {
    return "recorded no result (it died or lost the lock)";
  }

  if (start.result == "failure") return fmt::format("exited with status {}", start.value);
  if (start.result == "killed") return "was terminated by " + os::signal_name(start.value);
  if (start.result == "max_run") return "exceeded --max-run";
  if (start.result == "lost") return "lost its lease";
  return "ended with the outcome " + start.result;
}

std::string forget_advice(const config::LockConfig& lock) {
  std::string text = fmt::format(
      "first clear the occurrence on the same server with --forget {} --once-for {}",
      shell_argument(lock.name.get(), "NAME"), shell_argument(lock.occurrence.id, "ID"));
  if (lock.prefix != config::kDefaultPrefix)
    text += " --prefix " + shell_argument(lock.prefix, "PREFIX");
  return text;
}

std::string retry_option(const core::Starts& starts) {
  if (starts.size() >= core::kMaxStarts) return "--attempts inf";
  return fmt::format("--attempts {}", starts.size() + 1);
}

std::string repeated_start_advice(std::string_view host) {
  return fmt::format(
      "unless this run is manual, the crontab or timer has more times than --schedule, two jobs "
      "share this NAME, or two hosts have the name '{}'; if the extra starts are intended "
      "(polling), add --max-delay inf",
      printable(host));
}

std::string either_day_advice(std::string_view portable_schedule) {
  return fmt::format(
      "both day fields must match, but Kubernetes and some other schedulers accept either (to run "
      "at those times, use '{}')",
      portable_schedule);
}

std::string already_done_text(const config::LockConfig& lock, std::string_view details) {
  return fmt::format("already done: {} ran {}; to run it again, {}",
                     occurrence_name(lock.occurrence.id), details, forget_advice(lock));
}

std::string exhausted_text(const config::LockConfig& lock, const core::Starts& starts) {
  std::string text = "no attempts left for " + occurrence_name(lock.occurrence.id);
  // `starts` can be empty, because a late reply may have cancelled a start since the decision.
  if (!starts.empty()) {
    const core::Start& last = *std::ranges::max_element(starts, {}, &core::Start::began);
    text += fmt::format(": attempt {}{} started {} and {}", starts.size(),
                        starts.size() > core::kMaxStarts ? " or later" : "", origin_text(last),
                        ending_text(last));
    text += "; check how much of its work was done";
  }

  return fmt::format("{}; to retry, use {}, or {}", text, retry_option(starts),
                     forget_advice(lock));
}

std::string unfinished_text(const core::Origin& origin) {
  return fmt::format(
      "the previous run, started {}, recorded no result (it died or lost the lock); check whether "
      "its work was completed",
      origin_text(origin));
}

std::string start_json(const core::Start& start) {
  const std::optional<core::Origin>& origin = start.origin;
  const std::optional<std::int64_t> value = start.value;
  const bool exited = start.result == "success" || start.result == "failure";
  const core::StartDetails& details = start.details;

  JsonObject object;
  object.json("host", origin ? json_string(origin->host) : "null")
      .number("pid", origin ? std::optional(origin->pid) : std::nullopt)
      .json("began", origin ? json_string(utc_time(origin->since)) : "null")
      .text("outcome", start.state == core::Start::State::running ? "unfinished" : start.result)
      .number("exit_status", exited ? value : std::nullopt)
      .number("signal", start.result == "killed" ? value : std::nullopt);
  if (details.forwarded_signal != 0) object.number("forwarded_signal", details.forwarded_signal);
  if (!details.schedule.empty()) object.text("schedule", details.schedule);
  if (!details.zone.empty()) object.text("time_zone", details.zone);
  return object.done();
}

}  // namespace redlock::render
