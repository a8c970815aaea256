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

std::string run_holder_text(const core::Origin& origin) {
  const WallTime since = std::clamp(origin.since, kEpoch, from_unix(1LL << 40));
  const Duration age = to_duration(std::max(os::wall_now() - since, Seconds(0)));
  return fmt::format("held by {} (pid {}) for {}", user_and_host(origin), origin.pid,
                     age > Duration() ? format_duration(age) : "less than 1s");
}

std::string retained_text(const core::Origin& origin, Duration left) {
  const std::string user = origin.user.empty() ? "" : " (user " + origin.user + ")";
  return fmt::format("ran on {}{} at {}, free again in {}{}", origin.host, user,
                     local_time(origin.since), format_duration(left), note_suffix(origin));
}

}  // namespace

std::string user_and_host(const core::Origin& origin) {
  return origin.user.empty() ? origin.host : origin.user + " on " + origin.host;
}

std::string note_suffix(const core::Origin& origin) {
  return origin.note.empty() ? "" : "; note: " + origin.note;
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

std::string holder_text(const core::LockValue& value, Duration left, const LockKey& key,
                        LeaseEnd end) {
  const core::Origin& origin = value.origin;
  std::string text;
  switch (value.kind) {
    case core::LockValue::Kind::reservation:
      return "just released and reserved for the next waiter";
    case core::LockValue::Kind::pause:
      return pause_text({origin, left});
    case core::LockValue::Kind::retained:
      if (!left.is_infinite()) return retained_text(origin, left);
      [[fallthrough]];
    case core::LockValue::Kind::running:
      text = run_holder_text(origin);
      break;
    case core::LockValue::Kind::broken:
      text = fmt::format("held by the --break of {} since {}", user_and_host(origin),
                         local_time(origin.since));
      break;
    case core::LockValue::Kind::foreign:
      text = "held by another program";
      if (value.token.empty()) text += " (unknown format)";
      break;
  }

  const std::string note = note_suffix(origin);
  if (left.is_infinite()) {
    return fmt::format(
        "{}; it never expires: the key '{}' has no TTL; delete it manually if its holder is no "
        "longer running{}",
        text, printable(key.get()), note);
  }
  if (end == LeaseEnd::shown) text += ", lease ends in " + format_duration(left);
  return text + note;
}

std::string holder_text(const core::Lease& lease, const std::vector<LockKey>& slot_keys,
                        TimePoint now, LeaseEnd end) {
  const std::optional<core::ServerReport>& report = lease.last_held();
  if (!report) return "held elsewhere";

  const std::uint32_t slots = lease.config().slots;
  const core::KeyHolder& holder = report->holder;
  const Duration left = holder.remaining.is_infinite()
                            ? holder.remaining
                            : std::max(report->received_at + holder.remaining - now, Duration());

  // Pass the key of `report->slot`, although `holder` may be that of a slot that expires earlier.
  // The text names the key only if it has no TTL, and then no other slot expires earlier.
  std::string text = holder_text(holder.value, left, slot_keys.at(report->slot), end);
  if (slots == 1 || holder.is_pause) return text;
  return fmt::format("all {} slots are in use; next to expire: {}", slots, text);
}

std::string break_text(const std::string& by) {
  return by.empty() ? "removed with --break" : "removed with --break by " + by;
}

}  // namespace redlock::render
