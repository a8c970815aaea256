// The errors that runs print with -q, for which cron would send mail. The incidents come from the
// real find_incidents(); this file models their vote in src/run/report_once.cpp.
#pragma once

#include <memory>
#include <set>
#include <string>
#include <vector>

#include "core/run.h"
#include "sim/simulator/occurrence_record.h"
#include "sim/simulator/schedule.h"

namespace redlock::sim {

class Host;
class World;

/// Notice::cause of every occurrence that was blocked or too late.
inline constexpr const char* kSkipCause = "skipped";

struct Mail {
  enum class Kind {
    failure,     ///< the run's own result is not routine, or its release has failed
    dropped,     ///< the lock was held for something else
    unfinished,  ///< another run has recorded no result
  };

  Kind kind = Kind::failure;
  std::size_t host = 0;
  std::string occurrence;  ///< of the run that prints it
  TimePoint printed = {};
};

class Mailbox {
 public:
  explicit Mailbox(World& world);
  ~Mailbox();

  /// Call before the first input of a run.
  void on_run_start(const Host& host);
  /// Call with each effect of a run, before it is performed.
  void on_effect(const Host& host, const core::RunEffect& effect);
  /// An incident is printed only after the servers have replied, which takes until after the end of
  /// the run.
  void on_run_end(const Host& host, const core::Verdict& verdict);

  const std::vector<Mail>& all() const { return mails_; }
  /// Whether a run has registered a notice for `cause` and found no reporter with a quorum.
  bool was_undecided(const std::string& cause) const { return undecided_.contains(cause); }

 private:
  struct Observer;

  /// Registers `notice` with the `servers`, and prints `mail` if they select this run.
  void report_once(const Host& host, const std::vector<std::size_t>& servers, const Notice& notice,
                   const Mail& mail, const std::string& unfinished_run);
  void print(Mail mail);

  World& world_;
  /// Separate from World::rng, so that reports do not change the course of a simulation.
  Rng rng_;
  std::vector<Mail> mails_;
  std::set<std::string> undecided_;
  std::vector<std::unique_ptr<Observer>> observers_;  ///< of the last run, by host
};

}  // namespace redlock::sim
