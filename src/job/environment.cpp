#include "job/environment.h"

#include <fmt/format.h>
#include <string.h>  // explicit_bzero
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstring>
#include <string_view>
#include <utility>

namespace redlock::job {
namespace {

constexpr std::string_view kServers = "REDLOCK_RUN_REDIS=";
constexpr std::array kPasswords = {
    std::string_view("REDLOCK_RUN_PASSWORD="),
    std::string_view("REDLOCK_RUN_SENTINEL_PASSWORD="),
};
/// Other programs use this variable, too, so COMMAND keeps it.
constexpr std::string_view kSharedPassword = "REDISCLI_AUTH=";
constexpr std::string_view kListenPid = "LISTEN_PID=";
constexpr std::size_t kPidBufferSize = 12;
/// Identifies the process of LISTEN_PID by its pidfd ID (systemd 259).
constexpr std::string_view kListenPidfd = "LISTEN_PIDFDID=";
constexpr std::string_view kWatchdogPid = "WATCHDOG_PID=";
/// By default systemd rejects notifications from any process but this one.
constexpr std::array kManagerVariables = {
    std::string_view("NOTIFY_SOCKET="),
    std::string_view("WATCHDOG_USEC="),
    kWatchdogPid,
};
constexpr std::array kLockVariables = {
    std::string_view("REDLOCK_NAME"),       std::string_view("REDLOCK_KEY"),
    std::string_view("REDLOCK_TOKEN"),      std::string_view("REDLOCK_FENCE"),
    std::string_view("REDLOCK_SLOT"),       std::string_view("REDLOCK_TTL_MS"),
    std::string_view("REDLOCK_OCCURRENCE"),
};

template <class List>
bool starts_with_any(std::string_view text, const List& list) {
  return std::any_of(list.begin(), list.end(),
                     [text](std::string_view start) { return text.starts_with(start); });
}

/// Calls `found(begin, end)` for each URL password in `text`, last first. The range extends from
/// the first colon after `://` to the last `@` before a slash or space.
template <class Found>
void for_each_password(std::string_view text, const Found& found) {
  std::size_t url_end = text.size();
  while (url_end > 0) {
    const std::size_t space = text.rfind(' ', url_end - 1);
    const std::size_t begin = space == std::string_view::npos ? 0 : space + 1;
    const std::string_view url = text.substr(begin, url_end - begin);
    const std::size_t scheme = url.find("://");
    if (scheme != std::string_view::npos) {
      const std::size_t at = url.rfind('@', url.find('/', scheme + 3));
      const std::size_t colon = url.find(':', scheme + 3);
      if (at != std::string_view::npos && colon < at) found(begin + colon, begin + at);
    }
    if (space == std::string_view::npos) return;
    url_end = space;
  }
}

void mask_url_passwords(char* text, std::string_view part) {
  char* const base = text + (part.data() - text);
  for_each_password(part, [base](std::size_t begin, std::size_t end) {
    ::memset(base + begin + 1, '*', end - begin - 1);
  });
}

bool names_this_process(const std::string& entry, std::string_view variable) {
  if (!entry.starts_with(variable)) return false;
  return entry.substr(variable.size()).c_str() == std::to_string(::getpid());
}

/// A WATCHDOG_PID that names this process is always removed, so that COMMAND can use the watchdog.
bool is_withheld(const std::string& entry, ManagerVariables manager) {
  if (!starts_with_any(entry, kManagerVariables)) return false;
  return manager == ManagerVariables::removed || names_this_process(entry, kWatchdogPid);
}

/// The length of the name in `entry` if it is a lock variable, with any number of _OUTER suffixes.
std::optional<std::size_t> lock_variable_length(std::string_view entry) {
  const std::size_t end = std::min(entry.find('='), entry.size());
  std::string_view name = entry.substr(0, end);
  while (name.ends_with(kOuterSuffix)) name.remove_suffix(kOuterSuffix.size());
  if (std::find(kLockVariables.begin(), kLockVariables.end(), name) == kLockVariables.end())
    return std::nullopt;
  return end;
}

/// The maximum number of outer runs described in COMMAND's environment.
constexpr std::size_t kMaxNestingDepth = 4;

std::size_t depth_of(std::string_view name) {
  std::size_t depth = 0;
  for (; name.ends_with(kOuterSuffix); ++depth) name.remove_suffix(kOuterSuffix.size());
  return depth;
}

bool has_entry(char* const* environment, const std::string& wanted) {
  for (; *environment != nullptr; ++environment) {
    if (wanted == *environment) return true;
  }
  return false;
}

}  // namespace

ExecArguments::ExecArguments(std::vector<std::string> arguments,
                             std::vector<std::string> environment)
    : arguments_(std::move(arguments)), environment_(std::move(environment)) {
  for (std::string& argument : arguments_) argv_.push_back(argument.data());
  argv_.push_back(nullptr);
  for (std::string& entry : environment_) {
    envp_.push_back(entry.data());
    if (names_this_process(entry, kListenPid)) listen_pid_ = entry.data() + kListenPid.size();
  }
  envp_.push_back(nullptr);
}

std::vector<std::string> filter_environment(char* const* inherited,
                                            const std::optional<config::LeaseDetails>& joined,
                                            ManagerVariables manager) {
  std::vector<std::string> environment;
  const bool socket_activated =
      has_entry(inherited, std::string(kListenPid) + std::to_string(::getpid()));
  const bool joins_nearest = joined && has_entry(inherited, "REDLOCK_TOKEN=" + joined->token.get());
  for (; *inherited != nullptr; ++inherited) {
    std::string entry = *inherited;
    if (starts_with_any(entry, kPasswords)) continue;
    if (const auto end = lock_variable_length(entry)) {
      const bool outer = std::string_view(entry).substr(0, *end).ends_with(kOuterSuffix);
      if (joins_nearest && !outer) continue;
      // Bounds the environment of a job that invokes itself recursively.
      if (!joins_nearest && depth_of(entry.substr(0, *end)) == kMaxNestingDepth) continue;
      if (!joins_nearest) entry.insert(*end, kOuterSuffix);
    }
    if (is_withheld(entry, manager) || (socket_activated && entry.starts_with(kListenPidfd)))
      continue;
    if (entry.starts_with(kServers)) {
      const std::string copy = entry;
      for_each_password(
          copy, [&entry](std::size_t begin, std::size_t end) { entry.erase(begin, end - begin); });
    }
    if (names_this_process(entry, kListenPid)) entry.resize(kListenPid.size() + kPidBufferSize);
    environment.push_back(std::move(entry));
  }
  return environment;
}

std::vector<std::string> lock_environment(const config::LeaseDetails& facts) {
  std::vector<std::string> environment = {
      "REDLOCK_NAME=" + facts.name.get(), "REDLOCK_KEY=" + facts.key.get(),
      "REDLOCK_TOKEN=" + facts.token.get(), fmt::format("REDLOCK_FENCE={}", facts.fence.get()),
      fmt::format("REDLOCK_TTL_MS={}", facts.ttl.ms())};
  if (facts.slot > 0) environment.push_back(fmt::format("REDLOCK_SLOT={}", facts.slot));
  add_occurrence(environment, facts.occurrence);
  return environment;
}

void add_occurrence(std::vector<std::string>& environment, const std::string& id) {
  if (!id.empty()) environment.push_back("REDLOCK_OCCURRENCE=" + id);
}

SavedEnvironment hide_passwords(int argc, char** argv, char** environment) {
  for (int i = 1; i < argc; ++i) mask_url_passwords(argv[i], argv[i]);
  SavedEnvironment kept;
  for (; *environment != nullptr; ++environment) {
    const std::string_view entry = *environment;
    // Every variable that can contain a password has this prefix.
    if (!entry.starts_with("RED")) {
      kept.entries.push_back(*environment);
      continue;
    }
    const bool shared = entry.starts_with(kSharedPassword);
    if (shared) kept.copies.emplace_back(entry.data(), entry.data() + entry.size() + 1);
    kept.entries.push_back(shared ? kept.copies.back().data() : *environment);
    if (shared || starts_with_any(entry, kPasswords)) {
      const std::size_t begin = entry.find('=') + 1;
      ::explicit_bzero(*environment + begin, entry.size() - begin);
    } else if (entry.starts_with(kServers)) {
      mask_url_passwords(*environment, entry);
    }
  }
  kept.entries.push_back(nullptr);
  return kept;
}

}  // namespace redlock::job
