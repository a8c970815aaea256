#include "inspect/list.h"

#include <fmt/format.h>
#include <fnmatch.h>

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/duration.h"
#include "base/printable.h"
#include "config/exit_code.h"
#include "inspect/ask_servers.h"
#include "inspect/key_scan.h"
#include "inspect/lock_report.h"
#include "redis/lock_status.h"
#include "redis/lock_text.h"
#include "report/table.h"
#include "report/wording.h"

namespace redlock::inspect {
namespace {

/// Looks at all locks of one server.
class ListTalk : public KeyScan {
 public:
  struct Found {
    std::string name;
    std::optional<redis::LockStatus> seen = {};
  };

  ListTalk(const config::Config& config, bool in_cluster)
      : KeyScan(patterns(config, in_cluster), in_cluster), config_(config) {}

  /// By key.
  std::map<std::string, Found> locks;

 private:
  static std::vector<std::string> patterns(const config::Config& config, bool in_cluster) {
    const std::string prefix = redis::pattern_of(config.lock.prefix);
    std::vector<std::string> patterns;
    // In a cluster the keys of slots begin with a hash tag.
    if (in_cluster) patterns.push_back("{" + prefix + "*}#*");
    patterns.push_back(prefix + redis_glob(config.inspect.glob));
    return patterns;
  }

  void note_key(const std::string& key) override {
    const std::optional<std::string> name = redis::name_of(key, config_.lock.prefix);
    const bool wanted = name && ::fnmatch(config_.inspect.glob.c_str(), name->c_str(), 0) == 0;
    if (!wanted || !locks.emplace(key, Found{*name}).second) return;
    ask(redis::look_at(LockKey(key), LockKey(key)), [this, key](const redis::Reply& reply) {
      locks[key].seen = redis::parse_lock_status(reply);
    });
  }

  const config::Config& config_;
};

/// Without a prefix every key in the database looks like a lock: one that never expires is taken
/// for a lock only if it has a holder of ours.
bool is_lock(const config::Config& config, const redis::LockStatus& seen) {
  return !config.lock.prefix.empty() || !seen.remaining.is_infinite() ||
         redis::parse_holder(seen.holder).has_value();
}

std::vector<NamedView> all_locks(const config::Config& config,
                                 const std::vector<redis::Visit>& visits) {
  std::map<std::string, std::string> names;
  std::map<std::string, std::vector<LockView::Server>> locks;
  for (const redis::Visit& visit : visits) {
    const auto* const talk = visit.talk_as<ListTalk>();
    if (talk == nullptr) continue;
    for (const auto& [key, found] : talk->locks) {
      if (!found.seen || !found.seen->exists || !is_lock(config, *found.seen)) continue;
      names[key] = found.name;
      locks[key].push_back({.name = visit.server, .seen = found.seen});
    }
  }
  std::vector<NamedView> views;
  views.reserve(locks.size());
  for (auto& [key, servers] : locks) {
    views.push_back(
        {names[key], view_of(LockKey(key), std::move(servers), config.servers.urls.size())});
  }
  std::sort(views.begin(), views.end(),
            [](const NamedView& a, const NamedView& b) { return a.name < b.name; });
  return views;
}

/// A table of locks.
std::string list_text(const std::vector<NamedView>& locks, std::size_t servers) {
  using Row = std::vector<std::string>;
  std::vector<Row> rows{{"NAME", "HOLDER", "PID", "SINCE", "ENDS IN"}};
  if (servers > 1) rows.front().emplace_back("SERVERS");
  for (const NamedView& view : locks) {
    const redis::LockStatus& seen = *view.lock.holder;
    const std::string left =
        seen.remaining.is_infinite() ? "never" : format_duration(seen.remaining);
    Row row{printable(view.name), "another program", "-", "-", left};
    if (redis::is_kept_for_next(seen.holder)) row[1] = "the next in line";
    if (const auto holder = redis::parse_holder(seen.holder)) {
      row[1] = holder->host;
      row[2] = holder->over ? "done" : std::to_string(holder->pid);
      row[3] = report::local_time(holder->since);
    }
    if (servers > 1) row.push_back(fmt::format("{} of {}", view.lock.agreeing, servers));
    rows.push_back(std::move(row));
  }
  return report::align(rows);
}

}  // namespace

int list_locks(const config::Config& config, redis::Survey& survey, Log& log) {
  const std::vector<redis::Visit> visits =
      survey.ask(redis::Scope::masters, [&config](std::size_t deployment) {
        const bool in_cluster = config.servers.urls[deployment].kind == redis::Url::Kind::cluster;
        return std::make_unique<ListTalk>(config, in_cluster);
      });
  const int code = judge_scans(visits, "--list", judge_failures(config, visits, log), log);
  const std::vector<NamedView> locks = all_locks(config, visits);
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
