#include "render/holder_text.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <optional>

#include "base/duration.h"
#include "base/json.h"
#include "base/printable.h"
#include "base/wall_time.h"
#include "os/clock.h"

namespace redlock::render {
namespace {

WallTime end_time(const store::Pause& pause) {
  return whole_seconds(os::wall_now_ms() + whole_ms(pause.remaining));
}

}  // namespace

std::string user_and_host(const store::Holder& holder) {
  return holder.user.empty() ? holder.host : holder.user + " on " + holder.host;
}

std::string note_suffix(const store::Holder& holder) {
  return holder.note.empty() ? "" : "; note: " + holder.note;
}

std::string pause_text(const store::Pause& pause) {
  std::string until = "--resume";
  if (!pause.remaining.is_infinite()) {
    const std::string end = local_time(end_time(pause));
    until = fmt::format("{} ({} left)", end, format_duration(pause.remaining));
  }
  return fmt::format("paused by {} until {}{}", user_and_host(pause.origin), until,
                     note_suffix(pause.origin));
}

JsonObject pause_json(const store::Pause& pause) {
  const bool ends = !pause.remaining.is_infinite();
  return JsonObject()
      .text("user", pause.origin.user)
      .text("host", pause.origin.host)
      .text("since", utc_time(pause.origin.since))
      .json("until", ends ? json_string(utc_time(end_time(pause))) : "null")
      .number("ends_in_ms", ends ? std::optional(pause.remaining.ms()) : std::nullopt)
      .json("note", pause.origin.note.empty() ? "null" : json_string(pause.origin.note));
}

std::string holder_text(const std::string& token, const std::optional<store::Holder>& holder,
                        Duration left, const LockKey& key) {
  if (store::is_reservation(token)) return "just released and reserved for the next waiter";
  if (const auto origin = store::parse_pause(token)) return pause_text({*origin, left});

  std::string note;
  std::string text = "held by another program";
  if (token.empty()) {
    text = "held by another program (unknown format)";
  } else if (const std::optional<store::Break> broken = store::parse_break(token)) {
    note = note_suffix(broken->origin);
    text = fmt::format("held by the --break of {} since {}", user_and_host(broken->origin),
                       local_time(broken->origin.since));
  } else if (holder) {
    note = note_suffix(*holder);
    if (holder->finished && !left.is_infinite()) {
      const std::string user = holder->user.empty() ? "" : " (user " + holder->user + ")";
      return fmt::format("ran on {}{} at {}, free again in {}{}", holder->host, user,
                         local_time(holder->since), format_duration(left), note);
    }

    const WallTime since = std::clamp(holder->since, kEpoch, from_unix(1LL << 40));
    const Duration age = to_duration(std::max(os::wall_now() - since, Seconds(0)));
    text = fmt::format("held by {} (pid {}) for {}", user_and_host(*holder), holder->pid,
                       age > Duration() ? format_duration(age) : "less than 1s");
  }

  if (left.is_infinite()) {
    return fmt::format(
        "{}; it never expires: the key '{}' has no TTL; delete it manually if its holder is no "
        "longer running{}",
        text, printable(key.get()), note);
  }
  return text + fmt::format(", lease ends in {}{}", format_duration(left), note);
}

std::string holder_text(const core::Lease& lease, const std::vector<LockKey>& slot_keys,
                        TimePoint now) {
  const std::optional<core::ServerReport>& report = lease.last_held();
  if (!report) return "held elsewhere";

  const std::uint32_t slots = lease.config().slots;
  const core::KeyHolder& holder = report->holder;
  const Duration left = holder.remaining.is_infinite()
                            ? holder.remaining
                            : std::max(report->received_at + holder.remaining - now, Duration());

  // Pass the key of `report->slot`, although `holder` may be that of a slot that expires earlier.
  // The text names the key only if it has no TTL, and then no other slot expires earlier.
  std::string text = holder_text(holder.token, store::parse_holder(holder.token), left,
                                 slot_keys.at(report->slot));
  if (slots == 1 || holder.is_pause) return text;
  return fmt::format("all {} slots are in use; next to expire: {}", slots, text);
}

std::string break_text(const std::string& by) {
  return by.empty() ? "removed with --break" : "removed with --break by " + by;
}

}  // namespace redlock::render
