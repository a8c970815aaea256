#include "support/servers/script_host.h"

#include <fcntl.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cctype>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <utility>

#include "base/assert.h"
#include "support/network/loopback.h"
#include "support/processes/launch.h"

namespace redlock::test {
namespace {

/// acquire_slot becomes kAcquireSlot.
std::string constant_for_script(const std::string& stem) {
  std::string name = "k";
  bool starts_word = true;
  for (const char c : stem) {
    if (c != '_') name += starts_word ? static_cast<char>(std::toupper(c)) : c;
    starts_word = c == '_';
  }
  return name;
}

}  // namespace

std::map<std::string, std::string> embedded_scripts() {
  const std::string source = read_file(RR_EMBEDDED_SCRIPTS);
  std::map<std::string, std::string> scripts;
  for (const auto& file : std::filesystem::directory_iterator(RR_SOURCE_DIR "/src/store/lua")) {
    if (file.path().extension() != ".lua") continue;
    std::string& text = scripts[file.path().filename()];
    const std::string head = "::" + constant_for_script(file.path().stem()) + "[] = R\"lua(";
    const std::size_t at = source.find(head);
    if (at == std::string::npos) continue;
    text = source.substr(at + head.size(), source.find(")lua\"", at) - at - head.size());
  }
  return scripts;
}

ScriptHost::ScriptHost(std::uint16_t server_port, Interpreter interpreter)
    : interpreter_(interpreter), connection_(connect_to_loopback(server_port)) {}

Gateway::Command ScriptHost::execute(const Gateway::Command& command) {
  if (command.front() != "EVAL") return command;
  const std::lock_guard lock(mutex_);
  const bool is_new_script = scripts_.insert(command[1]).second;
  if (interpreter_ == Interpreter::server) return command;
  const std::string result = interpret(command, is_new_script);
  if (result.starts_with("return ")) return {"EVAL", result, "0"};
  faults_.push_back(result);
  return Gateway::failing_command("ERR " + result);
}

/// Does not use Launch, which may fail a test and is therefore restricted to the test's thread.
std::string ScriptHost::interpret(const Gateway::Command& command, bool is_new_script) const {
  std::vector<std::string> parts;
  for (const std::string& part : command) parts.push_back(resp::bulk(part));
  std::string request = directory_.file("request");
  std::ofstream(request, std::ios::binary) << resp::array(parts);

  int ends[2] = {};
  RR_ASSERT(::pipe2(ends, O_CLOEXEC) == 0);
  const UniqueFd reader(ends[0]);
  UniqueFd writer(ends[1]);
  posix_spawn_file_actions_t actions;
  ::posix_spawn_file_actions_init(&actions);
  ::posix_spawn_file_actions_adddup2(&actions, connection_.get(), STDIN_FILENO);
  ::posix_spawn_file_actions_adddup2(&actions, connection_.get(), STDOUT_FILENO);
  ::posix_spawn_file_actions_adddup2(&actions, writer.get(), STDERR_FILENO);
  std::string program = "lua5.4";
  std::string host = RR_SOURCE_DIR "/tests/support/servers/script_host.lua";
  std::string novelty = is_new_script ? "new" : "known";
  char* const argv[] = {program.data(), host.data(), request.data(), novelty.data(), nullptr};
  char* const no_environment[] = {nullptr};
  pid_t pid = -1;
  const int error = ::posix_spawnp(&pid, argv[0], &actions, nullptr, argv, no_environment);
  ::posix_spawn_file_actions_destroy(&actions);
  if (error != 0) return "cannot execute lua5.4: " + std::string(std::strerror(error));
  writer.reset();
  std::string text = drain(reader.get());
  ::waitpid(pid, nullptr, 0);
  return text;
}

std::set<std::string> ScriptHost::scripts() const {
  const std::lock_guard lock(mutex_);
  return scripts_;
}

std::vector<std::string> ScriptHost::faults() const {
  const std::lock_guard lock(mutex_);
  return faults_;
}

}  // namespace redlock::test
