#include "inspect/key_scan.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "config/exit_code.h"
#include "redis/error_reply.h"
#include "redis/reply.h"
#include "redis/server_info.h"

namespace redlock::inspect {
namespace {

/// Each SCAN covers about 1,000 keys.
constexpr std::size_t kMaxScans = 200'000;
/// Limits the memory for results. An entry takes three copies of its key and a fixed overhead.
constexpr std::size_t kMaxResultBytes = 256'000'000;
constexpr std::size_t kEntryOverhead = 80;

bool same_reply(const redis::Reply& a, const redis::Reply& b) {
  return a.integer == b.integer && a.text == b.text &&
         std::ranges::equal(a.elements, b.elements, same_reply);
}

}  // namespace

KeyScan::KeyScan(std::vector<std::string> patterns, bool in_cluster)
    : Pipeline(patterns.empty() ? Routing::sticky : Routing::follow),
      patterns_(std::move(patterns)) {
  if (patterns_.empty()) return;
  if (!in_cluster) {
    send({"INFO", "cluster"}, [this](const redis::Reply& reply) {
      is_partial_ = redis::ServerInfo(reply).number("cluster_enabled") == 1;
    });
    return;
  }
  send({"CLUSTER", "SLOTS"}, [this](const redis::Reply& reply) {
    slots_before_ = reply;
    if (!redis::is_denied_by_acl(reply.text)) return;
    // The other masters are unknown.
    error_ = redis::classify_unexpected(reply);
    permission_ = "+scan +cluster|slots";
  });
}

/// SCAN comes last: KeyDB does not reply to commands after it until it receives more data.
void KeyScan::finish_batch() {
  if (patterns_.empty()) return;
  send({"SCAN", cursor_, "MATCH", patterns_.back(), "COUNT", "1000"},
       [this](const redis::Reply& reply) { on_scan_reply(reply); });
}

void KeyScan::fail(core::Outcome error) {
  error_ = std::move(error);
  patterns_.clear();
}

void KeyScan::on_scan_reply(const redis::Reply& reply) {
  if (reply.kind != redis::Reply::Kind::array || reply.elements.size() != 2) {
    return fail(redis::classify_unexpected(reply));
  }
  cursor_ = reply.elements[0].text;
  const bool finished = cursor_ == "0";
  if (!finished && (!cursors_.insert(cursor_).second || cursors_.size() > kMaxScans)) {
    return fail(redis::with_reason(core::ReplyCode::misconfigured, "SCAN does not terminate"));
  }
  if (finished) patterns_.pop_back();
  if (finished) cursors_.clear();
  for (const redis::Reply& key : reply.elements[1].elements) {
    if (bytes_ > kMaxResultBytes) {
      return fail(redis::with_reason(core::ReplyCode::failed,
                                     "too many locks to list; use a pattern, as in --list 'a*'"));
    }
    if (on_key(key.text)) bytes_ += 3 * key.text.size() + kEntryOverhead;
  }
  if (!patterns_.empty() || slots_before_.elements.empty()) return;
  // In this order, a migration that ends between the two commands is still detected.
  send({"CLUSTER", "NODES"}, [this](const redis::Reply& nodes) { nodes_after_ = nodes; });
  send({"CLUSTER", "SLOTS"}, [this](const redis::Reply& slots) { slots_after_ = slots; });
}

void KeyScan::add_rescan_nodes(const std::vector<redis::Endpoint>& scanned,
                               std::vector<redis::Endpoint>& nodes) const {
  auto targets = redis::parse_migration_targets(nodes_after_, slots_after_, endpoint);
  const bool changed = !same_reply(slots_before_, slots_after_);
  for (const redis::Endpoint& master : redis::parse_masters(slots_after_, endpoint)) {
    if (master == endpoint) continue;
    if (changed || std::ranges::count(scanned, master) == 0) targets.push_back(master);
  }
  for (const redis::Endpoint& target : targets) {
    if (std::ranges::count(nodes, target) == 0) nodes.push_back(target);
  }
}

std::string redis_glob(std::string glob) {
  for (std::size_t i = 0; i + 1 < glob.size(); ++i) {
    if (glob[i] == '\\') {
      ++i;
    } else if (glob[i] == '[' && glob[i + 1] == '!') {
      glob[i + 1] = '^';
    }
  }
  return glob;
}

int KeyScan::report_errors(const char* option, int code, Log& log) const {
  if (is_partial_) {
    log.warning(server +
                ": only the locks on this Redis Cluster node are listed; use "
                "redis+cluster://HOST:PORT to list all");
  }
  if (redis::is_denied_by_acl(nodes_after_.text)) {
    log.warning(server +
                ": CLUSTER NODES is denied, so locks in migrating hash slots may be missing; allow "
                "it in the ACL (+cluster|nodes)");
  }
  if (!error_) return code;
  const bool denied = error_->reply_code == core::ReplyCode::refused;
  const std::string hint = denied ? fmt::format(" ({} needs {})", option, permission_) : "";
  log.error(fmt::format("{}: {}{}", server, error_->reason, hint));
  if (code != 0) return code;
  return denied ? config::kExitDenied : config::kExitUnavailable;
}

}  // namespace redlock::inspect
