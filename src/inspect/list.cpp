#include "inspect/list.h"

#include <fmt/format.h>
#include <fnmatch.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/duration.h"
#include "base/printable.h"
#include "config/exit_code.h"
#include "inspect/key_scan.h"
#include "inspect/lock_query.h"
#include "inspect/lock_report.h"
#include "inspect/occurrence_report.h"
#include "redis/lock_status.h"
#include "redis/lock_text.h"
#include "redis/occurrence_record.h"
#include "report/format.h"
#include "report/table.h"

namespace redlock::inspect {
namespace {

/// Reads all matching locks of one server.
class ListQuery : public KeyScan {
 public:
  struct Found {
    std::string name;
    std::optional<redis::LockStatus> status = {};
    /// Of the holder on this server.
    std::string occurrence = {};
    std::optional<redis::RecordError> record_error = {};
  };

  ListQuery(const config::Config& config, std::size_t index)
      : KeyScan(patterns(config, is_cluster(config, index)), is_cluster(config, index)),
        config_(config) {}

  /// By key.
  std::map<std::string, Found> locks;

 private:
  static std::vector<std::string> patterns(const config::Config& config, bool in_cluster) {
    const std::string prefix = redis::escape_pattern(config.lock.prefix);
    std::vector<std::string> patterns;
    // In a cluster the keys of slots begin with a hash tag.
    if (in_cluster) patterns.push_back("{" + prefix + "*}#*");
    patterns.push_back(prefix + redis_glob(config.inspect.glob));
    return patterns;
  }

  bool on_key(const std::string& key) override {
    const std::optional<std::string> name = redis::name_of(key, config_.lock.prefix);
    const bool wanted = name && ::fnmatch(config_.inspect.glob.c_str(), name->c_str(), 0) == 0;
    if (!wanted || !locks.emplace(key, Found{*name}).second) return false;
    read_status(
        redis::status_command(LockKey(key), LockKey(key)), [this, key](const redis::Reply& reply) {
          locks[key].status = redis::parse_lock_status(reply);
          if (locks[key].status) return read_occurrence(LockKey(key), locks[key]);
          if (failure) return;
          failure = redis::classify_unexpected(reply);
          failure->reason = fmt::format("cannot read '{}': {}", printable(key), failure->reason);
        });
    return true;
  }

  void read_occurrence(const LockKey& key, Found& found) {
    if (!redis::parse_holder(found.status->holder)) return;
    send(redis::record_command(key), [key, &found](const redis::Reply& reply) {
      const redis::OccurrenceRecord record = redis::parse_record(reply, key);
      const std::string& token = found.status->holder;
      found.occurrence = record.id_of_run(token.substr(0, token.find('.')));
      found.record_error = record.error;
    });
  }

  const config::Config& config_;
};

/// Without a prefix every key matches, so one without an expiry counts only if it holds a token.
bool is_lock(const config::Config& config, const redis::LockStatus& status) {
  return !config.lock.prefix.empty() || !status.remaining.is_infinite() ||
         redis::parse_holder(status.holder).has_value();
}

void set_occurrence(NamedView& view, const std::list<ListQuery>& scans) {
  for (const ListQuery& scan : scans) {
    const auto entry = scan.locks.find(view.lock.key.get());
    if (entry == scan.locks.end()) continue;
    const ListQuery::Found& found = entry->second;
    if (!found.status || found.status->holder != view.lock.holder->holder) continue;
    if (view.occurrence.empty()) view.occurrence = found.occurrence;
    view.record_problem.add(scan.server, found.record_error);
  }
}

std::vector<NamedView> all_locks(const config::Config& config, const std::list<ListQuery>& scans) {
  std::map<std::string, std::string> names;
  std::map<std::string, std::vector<LockView::Server>> locks;
  std::set<std::pair<std::size_t, std::string>> counted;
  for (const ListQuery& scan : scans) {
    for (const auto& [key, found] : scan.locks) {
      if (!found.status || !found.status->exists || !is_lock(config, *found.status)) continue;
      if (!counted.emplace(scan.deployment, key).second) continue;
      names[key] = found.name;
      locks[key].push_back({.name = scan.server, .status = found.status});
    }
  }
  std::vector<NamedView> views;
  views.reserve(locks.size());
  for (auto& [key, servers] : locks) {
    views.push_back(
        {names[key], view_of(LockKey(key), std::move(servers), config.servers.urls.size())});
    set_occurrence(views.back(), scans);
  }
  std::sort(views.begin(), views.end(),
            [](const NamedView& a, const NamedView& b) { return a.name < b.name; });
  return views;
}

std::string list_text(const std::vector<NamedView>& locks, std::size_t servers) {
  using Cells = std::vector<std::string>;
  std::vector<Cells> rows{{"NAME", "HOLDER", "PID", "SINCE", "ENDS IN"}};
  if (servers > 1) rows.front().emplace_back("SERVERS");
  const bool with_occurrence =
      std::ranges::any_of(locks, [](const NamedView& view) { return !view.occurrence.empty(); });
  if (with_occurrence) rows.front().emplace_back("OCCURRENCE");
  for (const NamedView& view : locks) {
    const redis::LockStatus& status = *view.lock.holder;
    const std::string left =
        status.remaining.is_infinite() ? "never" : format_duration(status.remaining);
    Cells row{printable(view.name), "another program", "-", "-", left};
    if (redis::is_reservation(status.holder)) row[1] = "the next waiter";
    if (const auto holder = redis::parse_holder(status.holder)) {
      row[1] = holder->host;
      row[2] = holder->finished ? "done" : std::to_string(holder->pid);
      row[3] = report::local_time(holder->since);
    }
    if (servers > 1) row.push_back(fmt::format("{} of {}", view.lock.agreeing, servers));
    if (with_occurrence) row.push_back(occurrence_cell(view.occurrence));
    rows.push_back(std::move(row));
  }
  return report::format_table(rows);
}

}  // namespace

int list_locks(const config::Config& config, redis::QueryClient& client, Log& log) {
  const std::list<ListQuery> scans = scan_masters<ListQuery>(config, client);
  int code = report_failures(config, {scans.begin(), scans.end()}, log);
  for (const ListQuery& scan : scans) code = scan.report_errors("--list", code, log);
  const std::vector<NamedView> locks = all_locks(config, scans);
  for (const NamedView& view : locks) warn_about_record(view.name, view.record_problem, log);
  if (config.output.json) {
    print(list_json(locks));
  } else if (!locks.empty()) {
    print(list_text(locks, config.servers.urls.size()));
  } else if (code == 0) {
    log.warning(config.inspect.glob == "*"
                    ? fmt::format("no lock is held under {}*", printable(config.lock.prefix))
                    : fmt::format("no held lock matches '{}'", printable(config.inspect.glob)));
  }
  return code;
}

}  // namespace redlock::inspect
