#include "support/manual/transcript.h"

#include <doctest/doctest.h>
#include <sys/types.h>

#include <algorithm>
#include <cstddef>
#include <regex>
#include <string_view>
#include <utility>
#include <vector>

#include "support/base/text.h"
#include "support/base/wait.h"
#include "support/processes/process.h"

namespace redlock::test {
namespace {

constexpr std::size_t kWrapIndent = 4;

struct TranscriptStep {
  std::string host;
  std::string command;
  std::string output = {};
};

/// Accepts any word before the `$`, so that a block with an unsupported prompt is not overlooked.
std::optional<TranscriptStep> parse_prompt(const std::string& line) {
  const std::size_t space = line.find(' ');
  if (space == std::string::npos || !line.substr(0, space).ends_with('$')) return std::nullopt;
  return TranscriptStep{
      .host = space == 1 ? TranscriptRunner::kDefaultHost : line.substr(0, space - 1),
      .command = line.substr(space + 1)};
}

std::vector<TranscriptStep> parse_transcript(const std::string& block) {
  std::vector<TranscriptStep> steps;
  for (const std::string& line : lines_of(block)) {
    if (const std::optional<TranscriptStep> step = parse_prompt(line)) {
      REQUIRE_MESSAGE(step->host.find_first_of("@:~/") == std::string::npos,
                      "write the prompt as '$ ' or 'HOST$ ': " << line);
      steps.push_back(*step);
    } else {
      REQUIRE_MESSAGE(!steps.empty(), "a transcript must start with a prompt:\n" << block);
      std::string& output = steps.back().output;
      const bool is_wrapped = !output.empty() && line.find_first_not_of(' ') == kWrapIndent;
      if (is_wrapped) output.back() = ' ';
      output += line.substr(is_wrapped ? kWrapIndent : 0) + '\n';
    }
  }
  REQUIRE_MESSAGE(!steps.empty(), "the transcript is empty");
  return steps;
}

/// Replaces each varying value by the name of its kind, except in the column PID.
std::string mask_values(std::string line) {
  static const std::string duration =
      R"((?:less than 1s|\d+\.\d+ ms|(?:\d+(?:\.\d+)?(?:ms|[smhd]))+)\b)";
  // A run ID can look like a duration, so it comes first. $1 retains the argument of an option.
  static const std::vector<std::pair<std::regex, std::string>> kinds{
      {std::regex(R"(\brun_id [0-9a-f]+\b)"), "<run ID>"},
      {std::regex(R"(\b(?:redis|valkey) \d+\.\d+\.\d+\b)"), "<server version>"},
      {std::regex(R"(\bfencing token \d+\b)"), "<fencing token>"},
      {std::regex(R"(\bpid \d+\b)"), "pid <pid>"},
      {std::regex(R"(\b\d{4}-\d\d-\d\d)"), "<date>"},
      {std::regex(R"(\d\d:\d\d:\d\d)"), "<time>"},
      {std::regex("(--[a-z-]+ " + duration + R"()|\b)" + duration), "$1<duration>"},
      {std::regex(R"((\S) {2,})"), "$1  "}};
  for (const auto& [pattern, name] : kinds) line = std::regex_replace(line, pattern, name);
  return line;
}

std::vector<std::string> masked_lines(const std::string& output) {
  std::vector<std::string> lines = lines_of(output);
  std::size_t pid_column = std::string::npos;
  for (std::string& line : lines) {
    if (contains(line, "  PID  ")) {
      pid_column = line.find("  PID  ") + 2;
    } else if (pid_column < line.size() && line[pid_column - 1] == ' ') {
      const std::size_t end =
          std::min(line.find_first_not_of("0123456789", pid_column), line.size());
      if (end > pid_column) line.replace(pid_column, end - pid_column, "<pid>");
    }
    line = mask_values(line);
  }
  return lines;
}

/// The text that remains on a terminal that has received `bytes`: a status line has been erased.
std::string visible_text(std::string bytes) {
  constexpr std::string_view kEraseLine = "\r\x1b[K";
  for (std::size_t at = 0; (at = bytes.find(kEraseLine)) != std::string::npos;) {
    const std::size_t newline = bytes.rfind('\n', at);
    const std::size_t begin = newline == std::string::npos ? 0 : newline + 1;
    bytes.erase(begin, at + kEraseLine.size() - begin);
  }
  std::erase(bytes, '\r');
  return bytes;
}

/// Only a COMMAND and its descendants have the token in their environment.
bool has_started_command(const Run& shell) {
  return std::ranges::any_of(descendants_of(shell.pid()), [](pid_t pid) {
    return contains(proc_file(pid, "environ"), "REDLOCK_TOKEN=");
  });
}

int shell_status(const ProcessResult& result) {
  for (int status = 0; status < 256; ++status) {
    if (result.termination == exit_with(status)) return status;
  }
  FAIL("the shell did not exit: " << result.termination);
  return 0;
}

}  // namespace

bool is_transcript(const std::string& block) {
  return std::ranges::any_of(
      lines_of(block), [](const std::string& line) { return parse_prompt(line).has_value(); });
}

std::string output_difference(const std::string& expected, const std::string& actual) {
  const std::vector<std::string> wanted = masked_lines(expected);
  const std::vector<std::string> got = masked_lines(actual);
  if (wanted == got) return "";
  const auto index =
      static_cast<std::size_t>(std::ranges::mismatch(wanted, got).in1 - wanted.begin());
  const auto line_of = [index](const std::string& output) {
    const std::vector<std::string> lines = lines_of(output);
    return index < lines.size() ? lines[index] : "(no such line)";
  };
  return "line " + std::to_string(index + 1) +
         " of the output differs\n  manual:  " + line_of(expected) +
         "\n  program: " + line_of(actual) + "\nthe program printed:\n" + actual;
}

TranscriptRunner::TranscriptRunner(Shell shell) : shell_(std::move(shell)) {}

void TranscriptRunner::run(const std::string& host, const std::string& command, int status) const {
  INFO(host, "$ ", command);
  CHECK_EXIT(shell_(host).args({"-c", command}).run(), exit_with(status));
}

void TranscriptRunner::start(const std::string& host, const std::string& command) {
  const std::string output = type(host, command, true);
  REQUIRE_MESSAGE(!sessions_.back().run->ended(), command << " has ended: " << output);
}

std::string TranscriptRunner::difference(const std::string& block) {
  for (const auto& [host, command, expected] : parse_transcript(block)) {
    const bool in_background = command.ends_with(" &");
    const std::string actual =
        type(host, command.substr(0, command.size() - (in_background ? 2 : 0)), in_background);
    const std::string report = output_difference(expected, actual);
    if (!report.empty())
      return std::string(host).append("$ ").append(command).append("\n").append(report);
  }
  return "";
}

std::string TranscriptRunner::type(const std::string& host, const std::string& command,
                                   bool in_background) {
  // The last line keeps the shell from replacing itself, so that a signal becomes an exit status.
  const std::string script =
      "(exit " + std::to_string(last_status_) + ")\n" + command + "\nexit $?";
  Session& session = sessions_.emplace_back();
  Run& shell = session.run.emplace(shell_(host)
                                       .args({"-c", script})
                                       .env("TERM", "xterm")
                                       .env("NO_COLOR", "1")
                                       .on_terminal(session.terminal.path())
                                       .start());
  // The terminal is read throughout, because a full one would block the command.
  std::string bytes;
  const bool is_done = wait_until([&] {
    const bool done = shell.ended() || (in_background && has_started_command(shell));
    bytes += session.terminal.shown();
    return done;
  });
  REQUIRE_MESSAGE(is_done, "timed out: " << command << "\n" << bytes);
  last_status_ = in_background ? 0 : shell_status(shell.wait());
  return visible_text(bytes);
}

}  // namespace redlock::test
