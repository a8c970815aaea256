#include "cli/option_names.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <cstddef>
#include <numeric>
#include <utility>

#include "base/assert.h"
#include "base/text.h"

namespace redlock::cli {
namespace {

using enum OptionGroup;

constexpr std::array kOptions = {
    OptionInfo{"--prefix", "put before NAME to make the key [lock:]", "STR", lock},
    OptionInfo{"--ttl", "lease length, renewed every third of it [30s]", "DUR", lock},
    OptionInfo{"--slots", "so many may have the lock at a time [1]", "N", lock},
    OptionInfo{"--min-hold", "it stays taken for DUR at least [0]", "DUR", lock},
    OptionInfo{"--once-per", "after a success nobody runs it in this period", "DUR", lock},
    OptionInfo{"--on-error", "no server: fail, skip, run without lock [fail]", "HOW", lock},
    OptionInfo{"--on-lost", "lease lost: stop, retake the key, warn [stop]", "HOW", lock},
    OptionInfo{"-n,--nonblock", "give up at once when it is held (the default)", nullptr, waiting},
    OptionInfo{"-w,--wait", "keep trying for DUR; inf: for ever", "DUR", waiting},
    OptionInfo{"-E,--conflict-exit-code", "exit status when it is held elsewhere [75]", "N",
               waiting},
    OptionInfo{"-r,--redis", "one, or several that vote [redis://127.0.0.1]", "URL", servers},
    OptionInfo{"--user", "user for URLs that name none", "NAME", servers},
    OptionInfo{"--password-file", "password for URLs without one", "FILE", servers},
    OptionInfo{"--password-command", "the same, printed by a command", "CMD", servers},
    OptionInfo{"--sentinel-user", "user for the Sentinels themselves", "NAME", servers},
    OptionInfo{"--sentinel-password-file", "password for the Sentinels themselves", "FILE",
               servers},
    OptionInfo{"--cacert", "TLS: believe the CAs in FILE, not the system's", "FILE", servers},
    OptionInfo{"--cacertdir", "TLS: the same, from a hashed directory", "DIR", servers},
    OptionInfo{"--cert", "TLS: show this certificate", "FILE", servers},
    OptionInfo{"--key", "TLS: its key", "FILE", servers},
    OptionInfo{"--sni", "TLS: what the server's certificate is for", "HOST", servers},
    OptionInfo{"--insecure", "TLS: believe any server", nullptr, servers},
    OptionInfo{"--connect-timeout", "time allowed for reaching the servers [15s]", "DUR", servers},
    OptionInfo{"--node-timeout", "longest wait for an answer [ttl/20]", "DUR", servers},
    OptionInfo{"--min-uptime", "up for less: no vote [ttl with 3 or more]", "DUR", servers},
    OptionInfo{"--wait-replicas", "the lock counts when N replicas have it [0]", "N", servers},
    OptionInfo{"--max-run", "stop it after DUR, exit 124", "DUR", command},
    OptionInfo{"--signal", "the signal that stops it [TERM]", "SIG", command},
    OptionInfo{"-k,--kill-after", "from that signal to KILL [5s, at most ttl/4]", "DUR", command},
    OptionInfo{"--kill-margin", "from KILL to the end of the lease [ttl/20]", "DUR", command},
    OptionInfo{"--leftover", "others of its session: wait, kill, release [wait]", "HOW", command},
    OptionInfo{"--pgrp", "its process group: auto, share, own [auto]", "WHICH", command},
    OptionInfo{"--cgroup", "its control group: off, auto, a directory [off]", "WHERE", command},
    OptionInfo{"--notify", "who notifies systemd: self, child, off [self]", "WHO", command},
    OptionInfo{"--status", "who has the lock NAME; exit 0: free, 75: held", nullptr, looking},
    OptionInfo{"--list", "all locks that are held, or those like GLOB", nullptr, looking},
    OptionInfo{"--history", "the last runs of NAME, or of all jobs like GLOB", nullptr, looking},
    OptionInfo{"--within", "with --history: exit 0 if it succeeded in DUR, else 1", "DUR", looking},
    OptionInfo{"--break", "take the lock NAME away from its holder", nullptr, looking},
    OptionInfo{"--yes", "do not ask before that", nullptr, looking},
    OptionInfo{"--check", "examine servers, rights and settings", nullptr, looking},
    OptionInfo{"-q,--quiet", "only losses and errors", nullptr, output},
    OptionInfo{"-v,--verbose", "each change of state; twice: each request", nullptr, output},
    OptionInfo{"--json", "an object for each line, and for what is shown", nullptr, output},
    OptionInfo{"--result-file", "how it went, as JSON", "FILE", output},
    OptionInfo{"--metrics-file", "the same for Prometheus' textfile collector", "FILE", output},
    OptionInfo{"--config", "read options from FILE, not from the usual one", "FILE", output},
    OptionInfo{"-h,--help", "-h: the most used options; --help: all", nullptr, output},
    OptionInfo{"-V,--version", "show the version and exit", nullptr, output},
    OptionInfo{"-x,-e,--exclusive", "accepted; locks are exclusive", nullptr, flock},
    OptionInfo{"-o,--close", "accepted; nothing of ours is inherited", nullptr, flock},
    OptionInfo{"-F,--no-fork", "refused: somebody has to renew the lease", nullptr, flock},
};

/// What flock calls an option, and what it is called here.
constexpr std::array<std::pair<std::string_view, std::string_view>, 3> kAliases = {{
    {"--timeout", "--wait"},
    {"--nb", "--nonblock"},
    {"--nonblocking", "--nonblock"},
}};

bool is_name(const OptionInfo& option, std::string_view word) {
  if (word.starts_with("--")) return word.substr(2) == option.long_name;
  // Before the long name stand those of one letter: "-x,-e,".
  const std::size_t letters = option.names.size() - option.long_name.size() - 2;
  return word.size() == 2 && option.names.substr(0, letters).find(word) != std::string_view::npos;
}

/// How many letters have to be put in, left out, changed or swapped with their neighbour to make
/// `b` of `a`. https://en.wikipedia.org/wiki/Damerau-Levenshtein_distance, optimal string alignment
std::size_t distance(std::string_view a, std::string_view b) {
  std::vector<std::size_t> before;
  std::vector<std::size_t> last(b.size() + 1);
  std::iota(last.begin(), last.end(), std::size_t{0});
  for (std::size_t i = 1; i <= a.size(); ++i) {
    std::vector<std::size_t> row(b.size() + 1, i);
    for (std::size_t j = 1; j <= b.size(); ++j) {
      const std::size_t change = a[i - 1] == b[j - 1] ? 0 : 1;
      row[j] = std::min({last[j] + 1, row[j - 1] + 1, last[j - 1] + change});
      const bool swapped = i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1];
      if (swapped) row[j] = std::min(row[j], before[j - 2] + 1);
    }
    before = std::exchange(last, std::move(row));
  }
  return last.back();
}

}  // namespace

std::span<const OptionInfo> all_options() {
  return kOptions;
}

const OptionInfo* find_option(std::string_view word) {
  for (const auto& [alias, name] : kAliases) {
    if (word == alias) word = name;
  }
  const auto found =
      std::find_if(kOptions.begin(), kOptions.end(),
                   [word](const OptionInfo& option) { return is_name(option, word); });
  return found == kOptions.end() ? nullptr : &*found;
}

bool is_action(const OptionInfo& option) {
  return option.group == looking && option.names != "--yes" && option.names != "--within";
}

bool can_be_preset(const OptionInfo& option) {
  return option.group != looking && option.names != "-h,--help" && option.names != "-V,--version";
}

std::string environment_name(std::string_view long_name) {
  constexpr std::string_view kStart = "REDLOCK_RUN_";
  std::string name(kStart.size() + long_name.size(), '_');
  kStart.copy(name.data(), kStart.size());
  // Small letters and dashes are all there is in it.
  std::transform(long_name.begin(), long_name.end(), name.begin() + kStart.size(),
                 [](char c) { return c == '-' ? '_' : static_cast<char>(c - 'a' + 'A'); });
  return name;
}

const char* title_of(OptionGroup group) {
  switch (group) {
    case lock:
      return "The lock";
    case waiting:
      return "When somebody else has it";
    case servers:
      return "Servers";
    case command:
      return "COMMAND";
    case looking:
      return "Look and repair, instead of COMMAND";
    case output:
      return "Output and settings";
    case flock:
      return "For users of flock";
  }
  RR_ASSERT(false);
  return "";
}

std::string suggestion(std::string_view typed, const std::vector<std::string>& words) {
  const std::string* best = nullptr;
  std::size_t least = typed.size() / 3 + 1;
  for (const std::string& word : words) {
    const std::size_t far = distance(typed, word);
    if (far >= std::min(least, word.size())) continue;
    least = far;
    best = &word;
  }
  return best == nullptr ? "" : "; did you mean " + *best + "?";
}

}  // namespace redlock::cli
