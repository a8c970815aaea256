// Goes through all keys of a server, and asks about those that matter.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "config/config.h"
#include "redis/survey.h"

namespace redlock::inspect {

class KeyScan : public redis::Talk {
 public:
  redis::Query::Batch next(const std::vector<redis::Reply>& replies, Duration took) override;

  /// Why it ended early.
  std::optional<core::Outcome> problem;
  /// It is a node of a cluster, and the URL does not say so.
  bool shows_a_part = false;

 protected:
  /// Goes through the keys that match one of `patterns`, as Redis writes them; through none if
  /// there are no patterns.
  KeyScan(std::vector<std::string> patterns, bool in_cluster)
      : patterns_(std::move(patterns)), asks_for_cluster_(!patterns_.empty() && !in_cluster) {}

  /// Called for each key, perhaps more than once.
  virtual void note_key(const std::string& key) = 0;
  /// Sends `question` with the next batch; `take` gets the reply, whatever it is.
  void ask(redis::Command question, std::function<void(const redis::Reply&)> take);

 private:
  struct Question {
    redis::Command command;
    std::function<void(const redis::Reply&)> take;
  };

  void give_up(core::Outcome why);
  void note_scan(const redis::Reply& reply);

  /// The patterns that are still to be scanned for, the current one last.
  std::vector<std::string> patterns_;
  bool asks_for_cluster_;
  std::string cursor_ = "0";
  /// The cursors of this pattern's scan. None comes twice, or the scan would have no end.
  std::set<std::string> cursors_;
  bool scans_ = false;
  std::size_t bytes_ = 0;
  /// Those to be asked next, and those that were asked.
  std::vector<Question> fresh_;
  std::vector<Question> pending_;
};

/// A glob as Redis wants it: there a negated set of characters begins with ^ and not with !.
std::string redis_glob(std::string glob);

/// Logs why scans ended early or show a part only, `option` being what asked for them. Returns the
/// exit status: `code`, unless that is 0 and a scan has failed.
int judge_scans(const std::vector<redis::Visit>& visits, const char* option, int code, Log& log);

}  // namespace redlock::inspect
