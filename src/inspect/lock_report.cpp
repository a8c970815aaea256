#include "inspect/lock_report.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "base/assert.h"
#include "base/duration.h"
#include "base/printable.h"
#include "redis/lock_text.h"
#include "report/format.h"
#include "report/holder_text.h"
#include "report/table.h"

namespace redlock::inspect {
namespace {

using Row = std::vector<std::string>;

std::string describe(const redis::LockStatus& status, const LockKey& key, TimePoint now) {
  if (!status.exists) return "free";
  core::NodeReport report;
  report.holder = status.holder;
  report.remaining = status.remaining;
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
      return "unknown: too few servers replied";
  }
  RR_UNREACHABLE();
}

std::string details_text(const redis::LockStatus& status) {
  std::vector<std::string> facts;
  if (const auto holder = redis::parse_holder(status.holder); holder && !holder->finished) {
    facts.push_back("since " + report::local_time(holder->since));
  }
  if (status.fence > 0) facts.push_back(fmt::format("fencing token {}", status.fence));
  if (status.waiting > 0) facts.push_back(fmt::format("{} waiting", status.waiting));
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

const char* state_name(LockView::State state) {
  static constexpr const char* kStates[] = {"free", "held", "split", "unknown"};
  return kStates[static_cast<std::size_t>(state)];
}

void add_holder(JsonObject& object, const redis::LockStatus& status) {
  const auto holder = redis::parse_holder(status.holder);
  std::string who = "null";
  if (holder) {
    who = JsonObject()
              .text("host", holder->host)
              .number("pid", holder->pid)
              .text("since", report::utc_time(holder->since))
              .flag("over", holder->finished)
              .done();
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
  one.text("state", server.status->exists ? "held" : "free");
  if (server.status->exists) add_holder(one, *server.status);
  return one.done();
}

JsonObject json_of(const NamedView& view, bool with_servers) {
  const LockView& lock = view.lock;
  JsonObject object;
  object.text("name", view.name).text("key", lock.key.get()).text("state", state_name(lock.state));
  if (lock.holder) {
    add_holder(object, *lock.holder);
    object.json("fencing_token", std::to_string(lock.holder->fence))
        .number("waiting", lock.holder->waiting);
  }
  object.number("servers_agreeing", static_cast<std::int64_t>(lock.agreeing));
  if (!with_servers) return object;
  std::vector<std::string> servers;
  servers.reserve(lock.servers.size());
  for (const LockView::Server& server : lock.servers) servers.push_back(json_of(server));
  return object.json("servers", json_array(servers));
}

}  // namespace

std::string headline(const NamedView& view, TimePoint now) {
  return printable(view.name) + ": " + describe(view.lock, now);
}

std::string status_text(const std::string& name, const std::vector<NamedView>& slots,
                        TimePoint now) {
  std::string text;
  const bool unknown = slots.front().lock.state == LockView::State::unknown;
  if (slots.size() > 1 && !unknown) {
    const auto taken = std::count_if(slots.begin(), slots.end(), [](const NamedView& slot) {
      return slot.lock.state != LockView::State::free;
    });
    text = fmt::format("{}: {} of {} slots held\n", printable(name), taken, slots.size());
    std::vector<Row> rows;
    rows.reserve(slots.size());
    for (const NamedView& slot : slots) {
      rows.push_back({printable(slot.name), describe(slot.lock, now)});
    }
    return text + report::format_table(rows, 2);
  }
  const LockView& lock = slots.front().lock;
  text = headline({name, lock}, now) + '\n';
  const std::string more = lock.holder ? details_text(*lock.holder) : "";
  if (lock.state == LockView::State::held && !more.empty()) text += "  " + more + '\n';
  if (lock.servers.size() > 1 || lock.state == LockView::State::unknown) {
    text += server_table(lock, now);
  }
  return text;
}

JsonObject status_json(const std::string& name, const std::vector<NamedView>& slots) {
  if (slots.size() == 1) return json_of(slots.front(), true);
  std::vector<std::string> all;
  all.reserve(slots.size());
  for (const NamedView& slot : slots) all.push_back(json_of(slot, true).done());
  return JsonObject().text("name", name).json("slots", json_array(all));
}

std::string list_json(const std::vector<NamedView>& locks) {
  std::vector<std::string> all;
  all.reserve(locks.size());
  for (const NamedView& view : locks) {
    JsonObject object = json_of(view, false);
    if (!view.occurrence.empty()) object.text("occurrence", view.occurrence);
    const std::string& problem = view.record_problem.text;
    if (!problem.empty()) object.text("occurrence_problem", problem);
    all.push_back(object.done());
  }
  return json_array(all) + '\n';
}

}  // namespace redlock::inspect
