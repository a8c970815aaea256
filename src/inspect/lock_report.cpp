#include "inspect/lock_report.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "base/assert.h"
#include "base/duration.h"
#include "base/printable.h"
#include "report/format.h"
#include "report/holder_text.h"
#include "report/table.h"
#include "store/token.h"

namespace redlock::inspect {
namespace {

using Row = std::vector<std::string>;

std::string describe(const store::LockStatus& status, const LockKey& key, TimePoint now) {
  if (!status.exists) return status.pause ? "paused" : "free";
  core::ServerReport report;
  report.holder.token = status.holder;
  report.holder.remaining = status.remaining;
  report.received_at = now;
  return report::holder_text(report, key, now);
}

std::string describe(const LockView& lock, TimePoint now) {
  switch (lock.state) {
    case LockView::State::free:
      return lock.agreeing == 0 ? "free" : "free; some servers still have an old key";
    case LockView::State::held:
      return describe(*lock.holder, lock.key, now);
    case LockView::State::split:
      return "neither held nor free: the servers do not agree";
    case LockView::State::unknown:
      return "unknown: too few servers could be read";
  }
  RR_UNREACHABLE();
}

std::string details_text(const store::LockStatus& status) {
  std::vector<std::string> facts;
  if (const auto holder = store::parse_holder(status.holder); holder && !holder->finished) {
    facts.push_back("since " + report::local_time(holder->since));
  }
  if (status.fence > 0) facts.push_back(fmt::format("fencing token {}", status.fence));
  if (status.waiting > 0) facts.push_back(fmt::format("{} waiting", *status.waiting));
  if (!status.waiting) facts.emplace_back("waiters unknown");
  return report::comma_separated(facts);
}

std::string server_table(const LockView& lock, TimePoint now) {
  std::vector<Row> rows{{"SERVER", "STATE"}};
  for (const LockView::Server& server : lock.servers) {
    rows.push_back(
        {server.name, server.status ? describe(*server.status, lock.key, now) : server.error});
  }
  return report::format_table(rows, 2);
}

/// Whether the pause takes the place of the state "free".
bool is_only_paused(const NamedView& view) {
  return view.pause && view.lock.state == LockView::State::free;
}

const char* state_name(const NamedView& view) {
  if (is_only_paused(view)) return "paused";
  static constexpr const char* kStates[] = {"free", "held", "split", "unknown"};
  return kStates[static_cast<std::size_t>(view.lock.state)];
}

void add_holder(JsonObject& object, const store::LockStatus& status) {
  const auto holder = store::parse_holder(status.holder);
  std::string who = "null";
  if (holder) {
    JsonObject members;
    members.text("host", holder->host)
        .number("pid", holder->pid)
        .text("since", report::utc_time(holder->since))
        .flag("over", holder->finished);
    if (!holder->user.empty()) members.text("user", holder->user).text("note", holder->note);
    who = members.done();
  }
  const bool ends = !status.remaining.is_infinite();
  object.json("holder", who)
      .number("ends_in_ms", ends ? std::optional(status.remaining.ms()) : std::nullopt)
      .text("token", status.holder);
}

std::string json_of(const LockView::Server& server) {
  JsonObject one;
  one.text("server", server.name);
  if (!server.status) return one.text("state", "unknown").text("problem", server.error).done();
  const char* const without_holder = server.status->pause ? "paused" : "free";
  one.text("state", server.status->exists ? "held" : without_holder);
  if (server.status->exists) add_holder(one, *server.status);
  return one.done();
}

JsonObject json_of(const NamedView& view, bool with_servers) {
  const LockView& lock = view.lock;
  JsonObject object;
  object.text("name", view.name).text("key", lock.key.get()).text("state", state_name(view));
  if (lock.holder) {
    add_holder(object, *lock.holder);
    object
        .json("fencing_token",
              lock.holder->has_valid_counter ? std::to_string(lock.holder->fence) : "null")
        .number("waiting", lock.holder->waiting);
  }
  object.number("servers_agreeing", static_cast<std::int64_t>(lock.agreeing));
  if (!with_servers) return object;
  if (view.pause && !lock.holder) object.number("waiting", lock.waiting());
  std::vector<std::string> servers;
  servers.reserve(lock.servers.size());
  for (const LockView::Server& server : lock.servers) servers.push_back(json_of(server));
  return object.json("servers", json_array(servers));
}

void add_pause(JsonObject& object, const std::optional<store::Pause>& pause) {
  if (pause) object.json("pause", report::pause_json(pause->origin, pause->remaining));
}

bool is_taken(const NamedView& view) {
  return view.lock.state == LockView::State::held || view.lock.state == LockView::State::split;
}

/// All slots of --slots, or else those that are taken.
std::vector<NamedView> shown_slots(std::vector<NamedView> slots) {
  if (slots.front().slot == 0)
    std::erase_if(slots, [](const NamedView& view) { return view.slot == 0 || !is_taken(view); });
  return slots;
}

/// `is_all` is set if the job has no other slots.
std::string slots_text(const std::vector<NamedView>& slots, bool is_all, TimePoint now) {
  const auto taken = std::ranges::count_if(slots, is_taken);
  std::vector<Row> rows;
  rows.reserve(slots.size());
  for (const NamedView& slot : slots)
    rows.push_back(
        {printable(slot.name), is_only_paused(slot) ? "paused" : describe(slot.lock, now)});
  return (is_all ? fmt::format("{} of {} slots held\n", taken, slots.size())
                 : fmt::format("{} slot{} held\n", taken, taken == 1 ? "" : "s")) +
         report::format_table(rows, 2);
}

}  // namespace

std::string partial_pause_text(const PauseSpread& spread) {
  return fmt::format(
      "a pause is stored on {} but not on {}; repeat --resume or --pause when all servers are "
      "available",
      report::comma_separated(spread.with), report::comma_separated(spread.without));
}

std::string status_text(const std::string& name, const std::vector<NamedView>& slots,
                        TimePoint now) {
  const std::string label = printable(name) + ": ";
  const NamedView& first = slots.front();
  const LockView& lock = first.lock;
  const bool unknown = lock.state == LockView::State::unknown;
  const std::vector<NamedView> shown = shown_slots(slots);
  std::string text;
  if (first.pause)
    text = label + report::pause_text(first.pause->origin, first.pause->remaining) + '\n';
  if (is_only_paused(first) && lock.waiting() > 0)
    text += fmt::format("  {} waiting\n", *lock.waiting());
  if (!shown.empty() && !unknown) {
    text += label + slots_text(shown, first.slot > 0, now);
    if (first.slot > 0 || !is_taken(first)) return text;
  }
  if (!is_only_paused(first)) text += label + describe(lock, now) + '\n';
  const std::string more = lock.holder ? details_text(*lock.holder) : "";
  if (lock.state == LockView::State::held && !more.empty()) text += "  " + more + '\n';
  if (lock.servers.size() > 1 || unknown) text += server_table(lock, now);
  return text;
}

JsonObject status_json(const std::string& name, const std::vector<NamedView>& slots) {
  const NamedView& first = slots.front();
  const std::vector<NamedView> shown = shown_slots(slots);
  JsonObject object = JsonObject().text("name", name);
  if (first.slot == 0) {
    // Without --slots, readers expect the members of one lock. They describe the first holder.
    NamedView summary = shown.empty() || is_taken(first) ? first : shown.front();
    summary.name = name;
    summary.lock.key = first.lock.key;
    object = json_of(summary, true);
  }
  std::vector<std::string> all;
  all.reserve(shown.size());
  for (const NamedView& slot : shown) all.push_back(json_of(slot, true).done());
  if (!all.empty()) object.json("slots", json_array(all));
  add_pause(object, first.pause);
  if (const PauseSpread spread = first.lock.pause_spread(); spread.is_partial())
    object.text("partial_pause", partial_pause_text(spread));
  return object;
}

JsonObject list_json(const NamedView& view) {
  JsonObject object = json_of(view, false);
  if (!view.lock.holder) {
    // Every element has these members.
    for (const char* member : {"holder", "ends_in_ms", "token", "fencing_token", "waiting"})
      object.json(member, "null");
  }
  if (!view.occurrence.empty()) object.text("occurrence", view.occurrence);
  const std::string& problem = view.record_problem.text;
  if (!problem.empty()) object.text("occurrence_problem", problem);
  add_pause(object, view.pause);
  return object;
}

}  // namespace redlock::inspect
