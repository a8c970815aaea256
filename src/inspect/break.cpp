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
#include "inspect/lock_query.h"
#include "inspect/lock_report.h"
#include "inspect/pipeline.h"
#include "os/clock.h"
#include "redis/lock_status.h"
#include "redis/lock_text.h"

namespace redlock::inspect {
namespace {

bool confirm_break(bool runs) {
  std::fflush(stdout);
  std::fputs(runs ? "Break the lock? Its holder stops COMMAND at the next renewal. [y/N] "
                  : "Break the lock? The next host to start runs the job again. [y/N] ",
             stderr);
  std::array<char, 8> line{};
  if (std::fgets(line.data(), line.size(), stdin) == nullptr) return false;
  std::string_view text = line.data();
  const std::string_view result = take_field(text, "\n");
  return result == "y" || result == "Y" || result == "yes";
}

/// Deletes each slot on one server, unless its holder there differs from the one in `slots`.
class BreakQuery : public Pipeline {
 public:
  BreakQuery(const LockKey& base_key, const std::vector<NamedView>& slots, std::size_t index)
      : Pipeline(Routing::sticky) {
    for (std::size_t i = 0; i < slots.size(); ++i) {
      const LockView& lock = slots[i].lock;
      const std::optional<redis::LockStatus>& status = lock.servers[index].status;
      if (!status || !status->exists) continue;
      const auto slot = slots.size() > 1 ? std::optional(i) : std::nullopt;
      send_break(redis::break_command(lock.key, base_key, status->holder, slot));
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
int report_break_errors(const std::list<BreakQuery>& removals, Log& log) {
  for (const BreakQuery& query : removals) {
    for (const redis::Reply& reply : query.replies) {
      const std::optional<redis::BreakResult> removal = redis::parse_break_result(reply);
      if (removal == redis::BreakResult::changed) {
        log.error(query.server + ": the holder has changed; the lock was not broken");
        return config::kExitHeld;
      }
      if (removal) continue;
      const core::Outcome error = redis::classify_unexpected(reply);
      log.error(query.server + ": " + error.reason);
      return error.reply_code == core::ReplyCode::refused ? config::kExitDenied
                                                          : config::kExitUnavailable;
    }
  }
  return 0;
}

int break_if_confirmed(const config::Config& config, redis::QueryClient& client,
                       const std::vector<NamedView>& slots, Log& log) {
  const bool not_a_lock = std::any_of(slots.begin(), slots.end(), [](const NamedView& slot) {
    // A truncated value cannot be compared.
    const std::size_t size = slot.lock.holder ? slot.lock.holder->holder.size() : 1;
    return size == 0 || size >= redis::kMaxHolderBytes;
  });
  if (not_a_lock) {
    log.error("the key does not hold a lock: inspect it, and delete it with redis-cli");
    return config::kExitHeld;
  }
  if (!config.inspect.assume_yes && ::isatty(STDIN_FILENO) != 1) {
    log.error("stdin is not a terminal: use --yes to break the lock");
    return config::kExitUsage;
  }
  const bool runs = std::any_of(slots.begin(), slots.end(), [](const NamedView& slot) {
    const auto holder = redis::parse_holder(slot.lock.holder ? slot.lock.holder->holder : "");
    return slot.lock.holder && !(holder && holder->finished);
  });
  if (!config.inspect.assume_yes && !confirm_break(runs)) return config::kExitHeld;
  const auto removals = client.query<BreakQuery>(redis::Scope::one, config.lock.key, slots);
  const int code = report_break_errors(removals, log);
  return code == 0 ? report_failures(config, {removals.begin(), removals.end()}, log) : code;
}

}  // namespace

int break_lock(const config::Config& config, redis::QueryClient& client, Log& log) {
  const std::vector<NamedView> slots = query_lock(config, client).slots;
  const bool exists = std::any_of(slots.begin(), slots.end(), [](const NamedView& slot) {
    return slot.lock.holder.has_value();
  });
  if (has_state(slots, LockView::State::unknown)) {
    for (const LockView::Server& server : first_unknown(slots).servers) {
      if (!server.status) log.error(server.name + ": " + server.error);
    }
    return unknown_code(slots);
  }
  if (!config.output.json) print(status_text(config.lock.name.get(), slots, os::boot_now()));
  const int code = exists ? break_if_confirmed(config, client, slots, log) : 0;
  if (config.output.json) {
    print(
        status_json(config.lock.name.get(), slots).flag("taken_away", exists && code == 0).done() +
        '\n');
  } else if (exists && code == 0) {
    print(printable(config.lock.name.get()) + ": lock broken\n");
  }
  return code;
}

}  // namespace redlock::inspect
