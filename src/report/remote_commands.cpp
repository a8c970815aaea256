#include "report/remote_commands.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <string_view>

#include "base/text.h"

namespace redlock::report {
namespace {

struct Client {
  std::string_view program;
  /// With these words behind it, in any place; none: always.
  std::string_view verbs;
  /// Not with this one.
  std::string_view but;
  const char* remedy;
};

constexpr const char* kInContainer = "let redlock-run run inside the container";
constexpr const char* kInUnit = "let what that starts begin with redlock-run";
constexpr const char* kOnHost = "let redlock-run run on that host";
constexpr std::array kClients = {
    Client{"docker", "run exec start", "", kInContainer},
    Client{"docker-compose", "run exec", "", kInContainer},
    Client{"nerdctl", "run exec", "", kInContainer},
    Client{"kubectl", "run exec", "", kInContainer},
    Client{"lxc", "exec", "", kInContainer},
    Client{"incus", "exec", "", kInContainer},
    Client{"machinectl", "shell", "", kInContainer},
    Client{"ssh", "", "", kOnHost},
    Client{"systemd-run", "", "--scope", "give it --scope"},
    Client{"systemctl", "start restart", "", kInUnit},
    Client{"service", "start restart", "", kInUnit},
    Client{"supervisorctl", "start restart", "", kInUnit},
    Client{"at", "", "", "give it the whole redlock-run line"},
    Client{"batch", "", "", "give it the whole redlock-run line"},
    Client{"sbatch", "", "", "put redlock-run into the script"},
    Client{"srun", "", "", "let it start redlock-run"},
};

/// What stands before the program that does the work, or asks for it.
constexpr std::array<std::string_view, 8> kPrefixes = {"sudo", "doas",   "env",     "exec",
                                                       "nice", "ionice", "timeout", "nohup"};

std::vector<std::string> words_of(std::string_view text) {
  std::vector<std::string> words;
  while (!text.empty()) {
    const std::string_view word = take_piece(text, " \t\n");
    if (!word.empty()) words.emplace_back(word);
  }
  return words;
}

std::string_view base_name(std::string_view path) {
  return path.substr(path.rfind('/') + 1);
}

template <class List>
bool has(const List& list, std::string_view word) {
  return std::find(list.begin(), list.end(), word) != list.end();
}

}  // namespace

std::string advice_on_remote_work(const std::vector<std::string>& command) {
  // A shell's -c, as our own makes it.
  const bool script = command.size() == 3 && command[1] == "-c";
  std::vector<std::string> words = script ? words_of(command[2]) : command;
  const auto is_before = [](const std::string& word) {
    // An option, its number, or a variable.
    return has(kPrefixes, base_name(word)) || word.starts_with('-') || word.empty() ||
           (word[0] >= '0' && word[0] <= '9') || word.find('=') != std::string::npos;
  };
  words.erase(words.begin(), std::find_if_not(words.begin(), words.end(), is_before));
  if (words.empty()) return {};
  const std::string_view program = base_name(words.front());
  for (const Client& client : kClients) {
    if (client.program != program) continue;
    const std::vector<std::string> verbs = words_of(client.verbs);
    const bool asks =
        client.verbs.empty() ||
        std::any_of(words.begin(), words.end(), [&](const auto& word) { return has(verbs, word); });
    if (!asks || (!client.but.empty() && has(words, client.but))) return {};
    return fmt::format(
        "'{}' has its work done elsewhere, where it goes on beside the next holder's if the lease "
        "is lost: {} (see redlock-run-limits(7); -q keeps this line away)",
        program, client.remedy);
  }
  return {};
}

}  // namespace redlock::report
