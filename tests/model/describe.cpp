// Formats traces and search results.
#include <array>
#include <cstdio>
#include <string>

#include "model/search.h"

namespace redlock::model {
namespace {

constexpr std::array<const char*, 5> kOperationNames = {"acquire", "heal", "renew", "release",
                                                        "release without deletion"};
constexpr std::array<const char*, 12> kReplyNames = {
    "granted",        "held",   "foreign", "gone",          "below_min_uptime", "finished",
    "invalid_record", "failed", "refused", "misconfigured", "is_sentinel",      "unknown"};
constexpr std::array<const char*, 4> kStartNames = {"start", "cancellation", "failure", "success"};
constexpr std::array<const char*, 8> kExitNames = {"",
                                                   " after a success",
                                                   " after a failure",
                                                   " because COMMAND is not executable",
                                                   " after a stop",
                                                   " after a hangup",
                                                   " beside a survivor",
                                                   " after --max-run"};

std::string describe_request(const Message& message) {
  std::string text = kOperationNames.at(static_cast<std::size_t>(message.kind));
  if (message.kind == Operation::renew && message.fence > 0) {
    text += " and raise to " + std::to_string(message.fence);
  }
  if (const Entry start = message.occurrence.start; start.present()) {
    text += std::string(", recording a ") + kStartNames.at(static_cast<std::size_t>(start.state()));
  }
  return text;
}

std::string describe_reply(const Message& message) {
  std::string text = describe_request(message) + ": " + kReplyNames.at(message.reply_code);
  if (message.number > 0) text += " " + std::to_string(message.number);
  return text;
}

/// The first message of the connection that is in `stage`.
Message first_in(const Link& link, Stage stage) {
  for (const Message& message : link.messages) {
    if (message.stage == stage) return message;
  }
  return {};
}

/// The reply to the request that was just executed.
Message executed(const Link& before, const Link& after) {
  for (std::size_t i = 0; i < before.messages.size(); ++i) {
    if (before.messages[i].stage == Stage::wire) return after.messages[i];
  }
  return {};
}

std::string milliseconds(std::int64_t ns) {
  std::array<char, 32> text{};
  std::snprintf(text.data(), text.size(), "%g ms", static_cast<double>(ns) / 1e6);
  return text.data();
}

std::string describe_action(const Action& action, const State& before, const State& after) {
  const Link& link = before.sites[action.node].links[action.client];
  const Link& then = after.sites[action.node].links[action.client];
  switch (action.kind) {
    case Action::begin:
      return "begins" + (action.arg > 0 ? ", its clock at " + std::to_string(action.arg) : "");
    case Action::serve:
      return "executes " + describe_reply(executed(link, then));
    case Action::reply:
      return "receives " + describe_reply(first_in(link, Stage::reply));
    case Action::serve_orphan: {
      const Orphan& orphan = before.sites[action.node].server.orphans[action.arg];
      return "executes an orphaned request: " +
             describe_request({.kind = orphan.kind, .occurrence = orphan.occurrence});
    }
    case Action::tick:
      return "wakes up";
    case Action::release:
      return std::string("begins to release") + kExitNames.at(action.arg);
    case Action::start:
      return "starts COMMAND";
    case Action::decline:
      return "declines to start COMMAND";
    case Action::fork_keeper:
      return "leaves a survivor to the keeper";
    case Action::crash:
      return "is killed";
    case Action::disconnect:
      return "loses its connection";
    case Action::connect:
      return "is connected";
    case Action::fail_connect:
      return "fails to connect";
    case Action::detect_restart:
      return "notices the restart";
    case Action::restart:
      return "restarts with data loss";
    case Action::expire:
      return "lets the key expire";
    case Action::advance_time:
      return milliseconds(after.clients[0].lease != 0
                              ? after.clients[0].age - before.clients[0].age
                              : after.clients[1].age - before.clients[1].age) +
             " pass";
    case Action::pause:
      return "is paused";
    case Action::resume:
      return "resumes";
  }
  return "";
}

}  // namespace

std::string describe(const Action& action, const State& before, const State& after,
                     const Symmetry& symmetry) {
  const std::string client = (action.client == 0) != symmetry.swapped ? "A" : "B";
  const std::string server = "server " + std::to_string(symmetry.order[action.node] + 1);
  std::string text;
  switch (action.kind) {
    case Action::begin:
    case Action::tick:
    case Action::release:
    case Action::start:
    case Action::decline:
    case Action::fork_keeper:
    case Action::crash:
    case Action::pause:
    case Action::resume:
      text = client + " ";
      break;
    case Action::reply:
    case Action::disconnect:
    case Action::connect:
    case Action::fail_connect:
    case Action::detect_restart:
      text = client + " at " + server + " ";
      break;
    case Action::serve:
      text = server + " for " + client + " ";
      break;
    case Action::serve_orphan:
    case Action::restart:
    case Action::expire:
      text = server + " ";
      break;
    case Action::advance_time:
      break;
  }
  return text + describe_action(action, before, after);
}

void report(const std::string& title, const Rules& rules, const Result& result) {
  std::printf("%s\n", title.c_str());
  std::printf(
      "  at most: %d runs per client, %d attempts per run, %d renewal rounds, %d delayed messages, "
      "%d disconnects, %d restarts with data loss, %d pauses, %d kills\n",
      rules.runs, rules.attempts, rules.rounds, rules.delays, rules.disconnects, rules.restarts,
      rules.pauses, rules.crashes);
  if (rules.lease.once) {
    const std::uint32_t limit = rules.lease.max_starts;
    std::printf(
        "  occurrence: %zu server(s), --attempts %s, at most %d %s runs and %d declined starts\n",
        rules.lease.servers, limit == 0 ? "inf" : std::to_string(limit).c_str(), rules.total_runs,
        rules.sequential ? "sequential" : "concurrent", rules.declines);
  }
  std::printf(
      "  %llu states (up to symmetry), %llu transitions, depth %u, %zu leases, %zu steps of the "
      "core, %.1f s: %s\n",
      static_cast<unsigned long long>(result.states),
      static_cast<unsigned long long>(result.transitions), result.depth, result.leases,
      result.steps, result.seconds,
      result.violation  ? "VIOLATION"
      : result.complete ? "exhaustive within these bounds"
                        : "bounded to this depth, not exhaustive");
  if (!result.violation) return;
  std::printf("  shortest trace, %zu actions:\n", result.trace.size() - 1);
  for (const std::string& line : result.trace) std::printf("    %s\n", line.c_str());
}

}  // namespace redlock::model
