#include "inspect/key_scan.h"

#include <fmt/format.h>

#include <utility>

#include "config/exit_code.h"
#include "redis/error_reply.h"
#include "redis/reply.h"
#include "redis/server_info.h"

namespace redlock::inspect {
namespace {

/// Each scan covers a thousand places.
constexpr std::size_t kScansMost = 200'000;
/// How much memory the keys that were asked about may take.
constexpr std::size_t kBytesMost = 256'000'000;

}  // namespace

void KeyScan::ask(redis::Command question, std::function<void(const redis::Reply&)> take) {
  for (std::size_t i = 2; i < question.size(); ++i) bytes_ += question[i].size();
  bytes_ += sizeof(Question);
  fresh_.push_back({std::move(question), std::move(take)});
}

redis::Query::Batch KeyScan::next(const std::vector<redis::Reply>& replies, Duration) {
  std::size_t at = 0;
  for (const Question& asked : std::exchange(pending_, {})) {
    if (at < replies.size()) asked.take(replies[at++]);
  }
  if (asks_for_cluster_ && !replies.empty()) {
    shows_a_part = redis::ServerInfo(replies[at]).number("cluster_enabled") == 1;
    asks_for_cluster_ = false;
  }
  if (scans_ && !replies.empty()) note_scan(replies.back());
  pending_ = std::exchange(fresh_, {});
  scans_ = !patterns_.empty();
  redis::Query::Batch batch;
  for (Question& asked : pending_) batch.push_back(std::move(asked.command));
  if (asks_for_cluster_) batch.push_back({"INFO", "cluster"});
  // SCAN comes last: KeyDB does not answer what follows it until more is sent.
  if (scans_) batch.push_back({"SCAN", cursor_, "MATCH", patterns_.back(), "COUNT", "1000"});
  return batch;
}

void KeyScan::give_up(core::Outcome why) {
  problem = std::move(why);
  patterns_.clear();
}

void KeyScan::note_scan(const redis::Reply& reply) {
  if (reply.kind != redis::Reply::Kind::array || reply.elements.size() != 2) {
    return give_up(redis::judge_instead(reply));
  }
  cursor_ = reply.elements[0].text;
  const bool over = cursor_ == "0";
  if (!over && (!cursors_.insert(cursor_).second || cursors_.size() > kScansMost)) {
    return give_up(redis::with_reason(core::Answer::misconfigured,
                                      "it goes through its keys without an end (SCAN)"));
  }
  if (over) patterns_.pop_back();
  if (over) cursors_.clear();
  for (const redis::Reply& key : reply.elements[1].elements) {
    if (bytes_ > kBytesMost) {
      return give_up(
          redis::with_reason(core::Answer::failed,
                             "it has too many locks for one list; name some, as in --list 'a*'"));
    }
    note_key(key.text);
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

int judge_scans(const std::vector<redis::Visit>& visits, const char* option, int code, Log& log) {
  for (const redis::Visit& visit : visits) {
    const auto* const scan = visit.talk_as<KeyScan>();
    if (scan != nullptr && scan->shows_a_part) {
      log.warning(visit.server +
                  ": it is a node of a Redis Cluster and lists its own locks only; write "
                  "redis+cluster://HOST:PORT to see all");
    }
    if (scan == nullptr || !scan->problem) continue;
    const bool refused = scan->problem->answer == core::Answer::refused;
    log.error(visit.server + ": " + scan->problem->reason +
              (refused ? fmt::format(" ({} needs +scan)", option) : ""));
    if (code == 0) code = refused ? config::kExitDenied : config::kExitUnavailable;
  }
  return code;
}

}  // namespace redlock::inspect
