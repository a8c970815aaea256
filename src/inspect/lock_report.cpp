#include "inspect/lock_report.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "base/assert.h"
#include "base/duration.h"
#include "base/printable.h"
#include "redis/lock_text.h"
#include "report/holder_text.h"
#include "report/table.h"
#include "report/wording.h"

namespace redlock::inspect {
namespace {

using Row = std::vector<std::string>;

std::string words_for(const redis::LockStatus& seen, const LockKey& key, TimePoint now) {
  if (!seen.exists) return "free";
  core::NodeReport report;
  report.holder = seen.holder;
  report.remaining = seen.remaining;
  report.said = now;
  return report::holder_text(report, key, now);
}

std::string words_for(const LockView& lock, TimePoint now) {
  switch (lock.state) {
    case LockView::State::free:
      return lock.agreeing == 0 ? "free" : "free; some servers still have an old key";
    case LockView::State::held:
      return words_for(*lock.holder, lock.key, now);
    case LockView::State::split:
      return "held by nobody, but not free: the servers do not agree";
    case LockView::State::unknown:
      return "unknown: too few servers have answered";
  }
  RR_UNREACHABLE();
}

std::string more_about(const redis::LockStatus& seen) {
  std::vector<std::string> facts;
  if (const auto holder = redis::parse_holder(seen.holder); holder && !holder->over) {
    facts.push_back("since " + report::local_time(holder->since));
  }
  if (seen.fence > 0) facts.push_back(fmt::format("fencing token {}", seen.fence));
  if (seen.waiting > 0) facts.push_back(fmt::format("{} in line", seen.waiting));
  return report::list_of(facts);
}

std::string server_table(const LockView& lock, TimePoint now) {
  std::vector<Row> rows{{"SERVER", "THE LOCK THERE"}};
  for (const LockView::Server& server : lock.servers) {
    rows.push_back(
        {server.name, server.seen ? words_for(*server.seen, lock.key, now) : server.problem});
  }
  return report::align(rows, 2);
}

const char* state_word(LockView::State state) {
  static constexpr const char* kStates[] = {"free", "held", "split", "unknown"};
  return kStates[static_cast<std::size_t>(state)];
}

void add_holder(JsonObject& object, const redis::LockStatus& seen) {
  const auto holder = redis::parse_holder(seen.holder);
  std::string who = "null";
  if (holder) {
    who = JsonObject()
              .text("host", holder->host)
              .number("pid", holder->pid)
              .text("since", report::utc_time(holder->since))
              .flag("over", holder->over)
              .done();
  }
  const bool ends = !seen.remaining.is_infinite();
  object.json("holder", who)
      .number("ends_in_ms", ends ? std::optional(seen.remaining.ms()) : std::nullopt)
      .text("token", seen.holder);
}

std::string json_of(const LockView::Server& server) {
  JsonObject one;
  one.text("server", server.name);
  if (!server.seen) return one.text("state", "unknown").text("problem", server.problem).done();
  one.text("state", server.seen->exists ? "held" : "free");
  if (server.seen->exists) add_holder(one, *server.seen);
  return one.done();
}

JsonObject json_of(const NamedView& view, bool with_servers) {
  const LockView& lock = view.lock;
  JsonObject object;
  object.text("name", view.name).text("key", lock.key.get()).text("state", state_word(lock.state));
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
  return printable(view.name) + ": " + words_for(view.lock, now);
}

std::string status_text(const std::string& name, const std::vector<NamedView>& slots,
                        TimePoint now) {
  std::string text;
  const bool unknown = slots.front().lock.state == LockView::State::unknown;
  if (slots.size() > 1 && !unknown) {
    const auto taken = std::count_if(slots.begin(), slots.end(), [](const NamedView& slot) {
      return slot.lock.state != LockView::State::free;
    });
    text = fmt::format("{}: {} of {} slots taken\n", printable(name), taken, slots.size());
    std::vector<Row> rows;
    rows.reserve(slots.size());
    for (const NamedView& slot : slots) {
      rows.push_back({printable(slot.name), words_for(slot.lock, now)});
    }
    return text + report::align(rows, 2);
  }
  const LockView& lock = slots.front().lock;
  text = headline({name, lock}, now) + '\n';
  const std::string more = lock.holder ? more_about(*lock.holder) : "";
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
  for (const NamedView& view : locks) all.push_back(json_of(view, false).done());
  return json_array(all) + '\n';
}

}  // namespace redlock::inspect
