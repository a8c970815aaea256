#include "inspect/break.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/printable.h"
#include "base/text.h"
#include "config/exit_code.h"
#include "inspect/ask_servers.h"
#include "inspect/lock_report.h"
#include "inspect/pipeline.h"
#include "os/clock.h"
#include "redis/lock_status.h"
#include "redis/lock_text.h"

namespace redlock::inspect {
namespace {

bool is_agreed(bool runs) {
  std::fflush(stdout);
  std::fputs(runs ? "Break the lock? Its holder stops COMMAND at the next renewal. [y/N] "
                  : "Break the lock? The next host to start runs the job again. [y/N] ",
             stderr);
  std::array<char, 8> line{};
  if (std::fgets(line.data(), line.size(), stdin) == nullptr) return false;
  std::string_view text = line.data();
  const std::string_view answer = take_piece(text, "\n");
  return answer == "y" || answer == "Y" || answer == "yes";
}

/// Deletes each slot on one server, unless its holder there differs from the one in `slots`.
class BreakQuery : public Pipeline {
 public:
  BreakQuery(const LockKey& base_key, const std::vector<NamedView>& slots, std::size_t index)
      : Pipeline(Routing::sticky) {
    for (std::size_t i = 0; i < slots.size(); ++i) {
      const LockView& lock = slots[i].lock;
      const std::optional<redis::LockStatus>& seen = lock.servers[index].seen;
      if (!seen || !seen->exists) continue;
      const auto slot = slots.size() > 1 ? std::optional(i) : std::nullopt;
      send_break(redis::take_away(lock.key, base_key, seen->holder, slot));
    }
  }

  std::vector<redis::Reply> replies;

 private:
  void send_break(const redis::Command& command) {
    send(command, [this, command](const redis::Reply& reply) {
      if (!redis::needs_fewer_keys(reply)) return replies.push_back(reply);
      // Like a release during a slot migration, this does not notify the waiters.
      send(redis::with_single_key(command, 0),
           [this](const redis::Reply& retried) { replies.push_back(retried); });
    });
  }
};

/// Returns the exit status: 0 unless a server has rejected the deletion.
int judge_removals(const std::list<BreakQuery>& removals, Log& log) {
  for (const BreakQuery& visit : removals) {
    for (const redis::Reply& reply : visit.replies) {
      const std::optional<redis::Removal> removal = redis::parse_removal(reply);
      if (removal == redis::Removal::changed) {
        log.error(visit.server + ": the holder has changed; the lock was left alone");
        return config::kExitHeld;
      }
      if (removal) continue;
      const core::Outcome error = redis::judge_instead(reply);
      log.error(visit.server + ": " + error.reason);
      return error.answer == core::Answer::refused ? config::kExitDenied : config::kExitUnavailable;
    }
  }
  return 0;
}

int remove_if_agreed(const config::Config& config, redis::Survey& survey,
                     const std::vector<NamedView>& slots, Log& log) {
  const bool odd = std::any_of(slots.begin(), slots.end(), [](const NamedView& slot) {
    // A truncated value cannot be compared.
    const std::size_t size = slot.lock.holder ? slot.lock.holder->holder.size() : 1;
    return size == 0 || size >= redis::kShownMost;
  });
  if (odd) {
    log.error("the key does not hold a lock: inspect it, and delete it with redis-cli");
    return config::kExitHeld;
  }
  if (!config.inspect.assume_yes && ::isatty(STDIN_FILENO) != 1) {
    log.error("stdin is not a terminal: use --yes to break the lock");
    return config::kExitUsage;
  }
  const bool runs = std::any_of(slots.begin(), slots.end(), [](const NamedView& slot) {
    const auto holder = redis::parse_holder(slot.lock.holder ? slot.lock.holder->holder : "");
    return slot.lock.holder && !(holder && holder->over);
  });
  if (!config.inspect.assume_yes && !is_agreed(runs)) return config::kExitHeld;
  const auto removals = survey.query<BreakQuery>(redis::Scope::one, config.lock.key, slots);
  const int code = judge_removals(removals, log);
  return code == 0 ? judge_failures(config, {removals.begin(), removals.end()}, log) : code;
}

}  // namespace

int take_lock_away(const config::Config& config, redis::Survey& survey, Log& log) {
  const std::vector<NamedView> slots = ask_for_lock(config, survey).slots;
  const bool exists = std::any_of(slots.begin(), slots.end(), [](const NamedView& slot) {
    return slot.lock.holder.has_value();
  });
  if (has_state(slots, LockView::State::unknown)) {
    for (const LockView::Server& server : first_unknown(slots).servers) {
      if (!server.seen) log.error(server.name + ": " + server.problem);
    }
    return unknown_code(slots);
  }
  if (!config.output.json) print(status_text(config.lock.name.get(), slots, os::boot_now()));
  const int code = exists ? remove_if_agreed(config, survey, slots, log) : 0;
  if (config.output.json) {
    print(
        status_json(config.lock.name.get(), slots).flag("taken_away", exists && code == 0).done() +
        '\n');
  } else if (exists && code == 0) {
    print(printable(config.lock.name.get()) + ": taken away\n");
  }
  return code;
}

}  // namespace redlock::inspect
