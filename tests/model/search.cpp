#include "model/search.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace redlock::model {
namespace {

Fingerprint fingerprint_of(const State& state) {
  return fingerprint(&state, sizeof(State));
}

/// Whether no action need be enabled: all clients have ended, or a server action is unobserved.
bool is_terminal(const State& state) {
  const bool dirty = std::any_of(state.sites.begin(), state.sites.end(),
                                 [](const Site& site) { return site.server.dirty != 0; });
  return dirty || (state.clients[0].lease == 0 && state.clients[1].lease == 0);
}

class Search {
 public:
  Search(const Rules& rules, std::uint64_t max_states) : world_(rules), max_states_(max_states) {}

  Result run();

 private:
  void visit(std::uint32_t number, const State& state);
  void record_termination_step(std::uint32_t number, const State& state);
  void check_termination();
  void fail(std::uint32_t number, const std::optional<Action>& last, const Violation& violation);
  std::vector<std::string> format_trace(std::vector<Action> path);

  World world_;
  const std::uint64_t max_states_;
  Visited visited_;
  std::vector<State> level_;
  std::vector<State> next_level_;
  std::vector<Action> actions_;
  /// For each state, its successor when all clients release.
  std::vector<Fingerprint> termination_steps_;
  Result result_;
};

Result Search::run() {
  const auto began = std::chrono::steady_clock::now();
  State first = world_.initial();
  world_.make_canonical(first);
  visited_.add(fingerprint_of(first), 0, {});
  level_ = {first};
  std::uint32_t number = 0;
  while (!level_.empty() && !result_.violation && visited_.size() < max_states_) {
    for (const State& state : level_) {
      visit(number++, state);
      if (result_.violation || visited_.size() >= max_states_) break;
    }
    level_.swap(next_level_);
    next_level_.clear();
    if (!level_.empty()) ++result_.depth;
  }
  result_.complete = level_.empty() && !result_.violation && visited_.size() < max_states_;
  if (result_.complete) check_termination();
  result_.states = visited_.size();
  result_.leases = world_.cache().leases();
  result_.steps = world_.cache().steps();
  const std::chrono::duration<double> elapsed = std::chrono::steady_clock::now() - began;
  result_.seconds = elapsed.count();
  return std::move(result_);
}

void Search::visit(std::uint32_t number, const State& state) {
  if (const auto violation = world_.check_invariants(state))
    return fail(number, std::nullopt, *violation);
  world_.actions(state, actions_);
  const bool alive = !is_terminal(state);
  const bool checks = (world_.rules().properties & no_deadlock) != 0;
  if (actions_.empty() && alive && checks) {
    return fail(number, std::nullopt, {no_deadlock, "no action is enabled"});
  }
  for (const Action& action : actions_) {
    State after = state;
    ++result_.transitions;
    if (const auto violation = world_.apply(after, action)) return fail(number, action, *violation);
    world_.make_canonical(after);
    if (visited_.add(fingerprint_of(after), number, action)) next_level_.push_back(after);
  }
  if ((world_.rules().properties & all_can_end) != 0) record_termination_step(number, state);
}

void Search::record_termination_step(std::uint32_t number, const State& state) {
  State after = state;
  if (const std::optional<Action> action = world_.next_towards_termination(state)) {
    world_.apply(after, *action);
    world_.make_canonical(after);
  } else if (!is_terminal(state)) {
    return fail(number, std::nullopt, {all_can_end, "no path to termination"});
  }
  termination_steps_.push_back(fingerprint_of(after));
}

/// Detects cycles on the paths to termination. Each state has one successor, which for a terminal
/// state is the state itself.
void Search::check_termination() {
  if (termination_steps_.empty()) return;
  std::vector<std::uint32_t> next;
  next.reserve(termination_steps_.size());
  for (const Fingerprint& state : termination_steps_) next.push_back(visited_.find(state).value());
  termination_steps_ = {};
  constexpr std::uint32_t kUnknown = 0;
  constexpr std::uint32_t kGood = 1;
  std::uint32_t mark = kGood;
  std::vector<std::uint32_t> marks(next.size(), kUnknown);
  for (std::uint32_t first = 0; first < next.size(); ++first) {
    if (marks[first] != kUnknown) continue;
    ++mark;
    std::uint32_t at = first;
    while (marks[at] == kUnknown && next[at] != at) {
      marks[at] = mark;
      at = next[at];
    }
    if (marks[at] == mark) {
      return fail(at, std::nullopt, {all_can_end, "livelock after Release"});
    }
    marks[at] = kGood;
    for (at = first; marks[at] != kGood; at = next[at]) marks[at] = kGood;
  }
}

void Search::fail(std::uint32_t number, const std::optional<Action>& last,
                  const Violation& violation) {
  std::vector<Action> path = visited_.path_to(number);
  if (last) path.push_back(*last);
  result_.violation = violation;
  result_.trace = format_trace(std::move(path));
  result_.trace.push_back("=> " + violation.what);
}

std::vector<std::string> Search::format_trace(std::vector<Action> path) {
  std::vector<std::string> lines;
  State state = world_.initial();
  world_.make_canonical(state);
  Symmetry names;
  for (const Action& action : path) {
    State after = state;
    world_.apply(after, action);
    lines.push_back(describe(action, state, after, names));
    const Symmetry symmetry = world_.make_canonical(after);
    Symmetry next;
    for (std::size_t i = 0; i < kNodes; ++i) next.order[i] = names.order[symmetry.order[i]];
    next.swapped = names.swapped != symmetry.swapped;
    names = next;
    state = after;
  }
  return lines;
}

}  // namespace

Result search(const Rules& rules, std::uint64_t max_states) {
  return Search(rules, max_states).run();
}

}  // namespace redlock::model
