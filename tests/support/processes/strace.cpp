#include "support/processes/strace.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <map>
#include <sstream>

#include "support/base/temp_dir.h"
#include "support/base/wait.h"

namespace redlock::test {
namespace {

std::vector<std::string> strace_prefix(const std::string& log,
                                       const std::vector<std::string>& options) {
  // strace -D is killed by SIGALRM if its tracer takes more than 3 s to attach.
  std::vector<std::string> args{"env", "--ignore-signal=ALRM", "strace", "-D", "-f", "-q", "-o",
                                log};
  args.append_range(options);
  return args;
}

bool have_all_exited(const std::vector<TracedCall>& calls) {
  std::map<pid_t, bool> exited;
  for (const TracedCall& call : calls) exited[call.pid] = call.text.starts_with("+++");
  return std::ranges::all_of(exited, [](const auto& process) { return process.second; });
}

}  // namespace

std::vector<TracedCall> read_partial_strace(const std::string& log) {
  std::vector<TracedCall> calls;
  std::map<pid_t, std::size_t> latest;
  std::istringstream lines(read_file(log));
  for (std::string line; std::getline(lines, line);) {
    TracedCall call;
    std::istringstream args(line);
    if (!(args >> call.pid)) continue;
    std::getline(args >> std::ws, call.text);
    if (call.text.rfind("+++", 0) == 0) {
      calls.push_back(call);
      continue;
    }
    const std::size_t resumed = call.text.find(" resumed>");
    if (call.text.rfind("<...", 0) == 0 && resumed != std::string::npos) {
      TracedCall& begun = calls[latest[call.pid]];
      begun.text += call.text.substr(resumed + 9);
      begun.unfinished = false;
      continue;
    }
    call.unfinished = call.text.ends_with("<unfinished ...>");
    if (call.text.rfind("---", 0) != 0) {
      call.name = call.text.substr(0, call.text.find('('));
      latest[call.pid] = calls.size();
    }
    calls.push_back(call);
  }
  return calls;
}

std::vector<std::string> strace_until_exec(const std::string& log,
                                           const std::vector<std::string>& options) {
  std::vector<std::string> args = strace_prefix(log, options);
  args.emplace_back("--detach-on=execve");
  return args;
}

Launch under_strace(Launch launch, const std::string& log,
                    const std::vector<std::string>& options) {
  std::vector<std::string> args = strace_prefix(log, options);
  args.insert(args.end(), {"env", "--default-signal=ALRM"});
  // LeakSanitizer attaches to the process at its exit, which fails if it already has a tracer.
  return launch.under(args).env("LSAN_OPTIONS", "detect_leaks=0");
}

std::vector<TracedCall> read_strace(const std::string& log) {
  std::vector<TracedCall> calls;
  const bool complete = wait_until([&] {
    calls = read_partial_strace(log);
    return !calls.empty() && have_all_exited(calls);
  });
  REQUIRE_MESSAGE(complete, "incomplete trace (is strace installed?): " << read_file(log));
  return calls;
}

}  // namespace redlock::test
