#include "support/chaos/contender.h"

#include <utility>

#include "support/processes/process.h"

namespace redlock::chaos {
namespace {

/// Kinds of child process that exit on their own; see probe.cpp.
const std::vector<std::string> kShapes{"child", "deaf", "session", "daemon", "orphan"};

/// Most jobs are short, some outlast the faults.
std::int64_t job_ms(Rng& rng) {
  const std::int64_t kind = random_int(rng, 1, 30);
  if (kind <= 24) return random_int(rng, 10, 150);
  if (kind <= 29) return random_int(rng, 150, 1'000);
  return random_int(rng, 2'500, 4'000);
}

}  // namespace

std::int64_t random_int(Rng& rng, std::int64_t min, std::int64_t max) {
  return std::uniform_int_distribution<std::int64_t>(min, max)(rng);
}

bool one_in(Rng& rng, std::int64_t n) {
  return random_int(rng, 1, n) == 1;
}

Contender::Contender(std::string name, const test::Quorum& quorum, std::vector<std::string> options,
                     std::string log, std::uint64_t seed)
    : name_(std::move(name)),
      quorum_(quorum),
      options_(std::move(options)),
      log_(std::move(log)),
      rng_(seed) {}

std::vector<std::string> Contender::next_job() {
  const std::string run = current_.name;
  const std::int64_t length = job_ms(rng_);
  std::vector<std::string> actions{"enter", log_, run};
  const auto add = [&actions](const std::vector<std::string>& more) { actions.append_range(more); };
  if (one_in(rng_, 3)) add({"ignore", "15"});
  add({"children-live", std::to_string(length)});
  while (one_in(rng_, 3)) {
    const auto last = static_cast<std::int64_t>(kShapes.size()) - 1;
    add({"spawn", kShapes[static_cast<std::size_t>(random_int(rng_, 0, last))], log_, run});
  }
  add({"beat", log_, run, std::to_string(length), "gather", "leave", log_, run, "exit", "11"});
  return actions;
}

void Contender::start() {
  current_ = {.name = name_ + "." + std::to_string(++runs_),
              .started = test::boottime_ns(),
              .ended = 0,
              .termination = "",
              .err = "",
              .allowed_exits = {}};
  run_.emplace(probe_job(quorum_, options_, next_job()).start());
}

void Contender::tick(std::vector<RunRecord>& done) {
  if (run_ && run_->ended()) {
    current_.ended = test::boottime_ns();
    current_.termination = run_->wait().termination;
    current_.err = run_->wait().err;
    done.push_back(current_);
    run_.reset();
  }
  if (!run_ && !draining_) start();
}

pid_t Contender::guard() const {
  if (!run_) return -1;
  for (const pid_t child : test::children_of(run_->pid())) {
    const auto stat = test::process_stat(child);
    if (stat && stat->name == "redlock-guard") return child;
  }
  return -1;
}

}  // namespace redlock::chaos
