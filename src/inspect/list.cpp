#include "inspect/list.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/duration.h"
#include "base/printable.h"
#include "inspect/listing.h"
#include "inspect/lock_query.h"
#include "inspect/lock_report.h"
#include "inspect/occurrence_report.h"
#include "inspect/sparse_table.h"
#include "report/format.h"
#include "report/occurrence_text.h"
#include "store/token.h"

namespace redlock::inspect {
namespace {

/// Without a prefix every key matches, so one without an expiry counts only if it holds a token.
bool is_lock(const config::Config& config, const store::LockStatus& status) {
  return !config.lock.prefix.empty() || !status.remaining.is_infinite() ||
         store::parse_holder(status.holder).has_value();
}

NamedView listed_view(const config::Config& config, const std::string& name,
                      const JobCopies& copies) {
  std::vector<LockView::Server> servers;
  for (const JobData& copy : copies) {
    LockView::Server server = server_view(copy, 0);
    if (server.status && server.status->exists && is_lock(config, *server.status))
      servers.push_back(std::move(server));
  }
  NamedView view{.name = name,
                 .lock = view_of(copies.front().key, std::move(servers), copies.size()),
                 .pause = pause_of(copies)};
  if (!view.lock.holder) {
    if (is_complete(copies)) view.lock.state = LockView::State::free;
    return view;
  }
  for (const JobData& copy : copies) {
    const auto found = copy.occurrences.find(view.lock.holder->holder.substr(0, kIdDigits));
    if (found != copy.occurrences.end()) view.occurrence = found->second;
    if (!copy.detail_error) view.record_problem.add(copy.server, copy.record.error);
  }
  return view;
}

std::string ends_in_cell(Duration remaining) {
  return remaining.is_infinite() ? "never" : format_duration(remaining);
}

/// A holder and a pause have one row each.
void add_lock_rows(SparseTable& table, const NamedView& view, const JobCopies& copies) {
  const auto servers = [&copies](auto count) {
    return copies.size() > 1 ? fmt::format("{} of {}", count, copies.size()) : "";
  };
  if (const std::optional<store::LockStatus>& status = view.lock.holder) {
    const std::string left = ends_in_cell(status->remaining);
    if (const auto holder = store::parse_holder(status->holder)) {
      table.add({printable(view.name), holder->host,
                 holder->finished ? "done" : std::to_string(holder->pid),
                 report::local_time(holder->since), left, servers(view.lock.agreeing),
                 report::printable_occurrence(view.occurrence), holder->user, holder->note});
    } else {
      table.add({printable(view.name),
                 store::is_reservation(status->holder) ? "the next waiter" : "another program", "-",
                 "-", left, servers(view.lock.agreeing)});
    }
  }
  if (!view.pause) return;
  const store::Holder& origin = view.pause->origin;
  const auto paused =
      std::ranges::count_if(copies, [](const JobData& copy) { return copy.pause.has_value(); });
  table.add({printable(view.name), origin.host, "paused", report::local_time(origin.since),
             ends_in_cell(view.pause->remaining), servers(paused), "", origin.user, origin.note});
}

}  // namespace

int list_locks(const config::Config& config, client::BatchClient& client, Log& log) {
  SparseTable table(
      {"NAME", "HOLDER", "PID", "SINCE", "ENDS IN", "SERVERS", "OCCURRENCE", "USER", "NOTE"});
  JsonArrayPrinter array;
  Listing listing(config, client, log);
  listing.for_each([&](const std::string& name, const JobCopies& copies) {
    const NamedView view = listed_view(config, name, copies);
    if (!view.lock.holder && !view.pause) return;
    warn_about_record(name, view.record_problem, log);
    if (!config.output.json) return add_lock_rows(table, view, copies);
    JsonObject object = list_json(view);
    if (listing.may_miss_jobs() || !is_complete(copies)) object.flag("incomplete", true);
    array.add(object.done());
  });
  if (config.output.json) array.finish();
  const std::string text = table.take_text();
  print(text);
  const int code = listing.report();
  if (code == 0 && text.empty() && !config.output.json) {
    log.warning(config.inspect.glob == "*"
                    ? fmt::format("no lock is held under {}*", printable(config.lock.prefix))
                    : fmt::format("no held lock matches '{}'", printable(config.inspect.glob)));
  }
  return code;
}

}  // namespace redlock::inspect
