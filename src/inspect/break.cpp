#include "inspect/break.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <memory>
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
#include "os/clock.h"
#include "redis/lock_status.h"
#include "redis/lock_text.h"

namespace redlock::inspect {
namespace {

/// False unless the user answers yes.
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

/// Has each server remove the lock, unless its holder there has changed since it was shown.
std::vector<redis::Visit> remove_shown(const config::Config& config, redis::Survey& survey,
                                       const std::vector<NamedView>& slots) {
  return survey.ask(redis::Scope::one, [&](std::size_t deployment) {
    redis::Query::Batch batch;
    for (std::size_t i = 0; i < slots.size(); ++i) {
      const LockView& lock = slots[i].lock;
      const std::optional<redis::LockStatus>& seen = lock.servers[deployment].seen;
      if (!seen || !seen->exists) continue;
      const auto slot = slots.size() > 1 ? std::optional(i) : std::nullopt;
      batch.push_back(redis::take_away(lock.key, config.lock.key, seen->holder, slot));
    }
    return std::make_unique<redis::OneQuestion>(std::move(batch));
  });
}

/// 0 if each server has removed it.
int judge_removals(const std::vector<redis::Visit>& removals, Log& log) {
  for (const redis::Visit& visit : removals) {
    const auto* const talk = visit.talk_as<redis::OneQuestion>();
    if (talk == nullptr) continue;
    for (const redis::Reply& reply : talk->replies) {
      const std::optional<redis::Removal> removal = redis::parse_removal(reply);
      if (removal == redis::Removal::changed) {
        log.error(visit.server + ": the holder has changed; the lock was left alone");
        return config::kExitHeld;
      }
      if (removal) continue;
      log.error(visit.server + ": " + redis::judge_instead(reply).reason);
      return config::kExitDenied;
    }
  }
  return 0;
}

int remove_if_agreed(const config::Config& config, redis::Survey& survey,
                     const std::vector<NamedView>& slots, Log& log) {
  const bool odd = std::any_of(slots.begin(), slots.end(), [](const NamedView& slot) {
    // Of a longer text only the beginning is known, so it cannot be compared.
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
  const std::vector<redis::Visit> removals = remove_shown(config, survey, slots);
  const int code = judge_removals(removals, log);
  return code == 0 ? judge_failures(config, removals, log) : code;
}

}  // namespace

int take_lock_away(const config::Config& config, redis::Survey& survey, Log& log) {
  const std::vector<NamedView> slots = ask_for_lock(config, survey).slots;
  const bool exists = std::any_of(slots.begin(), slots.end(), [](const NamedView& slot) {
    return slot.lock.holder.has_value();
  });
  if (has_state(slots, LockView::State::unknown)) {
    for (const LockView::Server& server : slots.front().lock.servers) {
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
