// Fuzzes the configuration file. The input is its content.
#include <sys/mman.h>
#include <unistd.h>

#include <optional>
#include <variant>
#include <vector>

#include "base/text.h"
#include "base/unique_fd.h"
#include "cli/options.h"
#include "cli/presets.h"
#include "core/timing_limits.h"
#include "fuzz/fuzz.h"

namespace redlock::fuzz {
namespace {

/// The path of a file with this content, until the next call.
std::string file_with(std::string_view content) {
  static const UniqueFd file(::memfd_create("config", MFD_CLOEXEC));
  RR_ASSERT(::ftruncate(file.get(), 0) == 0);
  RR_ASSERT(::pwrite(file.get(), content.data(), content.size(), 0) == std::ssize(content));
  return "/proc/self/fd/" + std::to_string(file.get());
}

/// nullopt if the file is rejected.
std::optional<cli::OptionValues> read_values(std::string_view content) {
  const std::string path = file_with(content);
  try {
    return cli::file_values(path);
  } catch (const cli::UsageError& error) {
    const bool is_binary = content.contains('\0');
    RR_ASSERT(error.code == config::kExitConfig);
    RR_ASSERT(error.message.starts_with(is_binary ? "cannot read " + path : path));
    return std::nullopt;
  }
}

/// Each value after its source, which is the line number and the key.
std::vector<std::string> listed(const std::optional<cli::OptionValues>& values) {
  std::vector<std::string> list;
  for (const auto& [option, given] : values.value_or(cli::OptionValues())) {
    for (const cli::OptionValue& value : given) list.push_back(value.source + " " + value.text);
  }
  return list;
}

std::string as_saved_on_windows(std::string_view text) {
  std::string saved = "\xEF\xBB\xBF";
  while (!text.empty()) saved.append(take_field(text, "\n")).append("\r\n");
  return saved;
}

/// The number of lines with a '=' that no '#' precedes.
std::size_t count_assignments(std::string_view text) {
  std::size_t count = 0;
  for (const std::string_view line : split_words(text, "\r\n")) {
    if (line.find('=') < line.find('#')) ++count;
  }
  return count;
}

/// Parses the command line of a run with this configuration file, to which it adds a server.
void check_run(std::string_view text) {
  const std::string with_server = std::string(text) + "\nredis = redis://lock-server";
  const auto parsed = cli::parse_options({"--config", file_with(with_server), "job", "--", "true"},
                                         [](const char*) -> const char* { return nullptr; });
  if (const auto* error = std::get_if<cli::UsageError>(&parsed)) {
    RR_ASSERT(error->code == config::kExitUsage || error->code == config::kExitConfig);
    return;
  }
  // The file is shared by all jobs, so it must not be able to change what a command line does.
  const auto& run = std::get<config::Config>(parsed);
  RR_ASSERT(run.action == config::Action::run && !run.lock.occurrence.exists());
  RR_ASSERT(run.lock.name.get() == "job" && run.tree.command == std::vector<std::string>{"true"});

  const core::Timing& timing = run.lock.timing;
  RR_ASSERT(timing.ttl >= core::kMinTtl);
  RR_ASSERT(timing.renew_interval + timing.kill_after + timing.kill_margin < timing.ttl);
  RR_ASSERT(!run.servers.urls.empty());
}

}  // namespace

void fuzz_config_file(std::string_view text) {
  const std::optional<cli::OptionValues> values = read_values(text);
  if (text.find_first_of("\r\xEF") == std::string_view::npos)
    RR_ASSERT(listed(read_values(as_saved_on_windows(text))) == listed(values));
  if (!values) return;
  RR_ASSERT(listed(values).size() == count_assignments(text));
  bool names_file = false;
  for (const auto& [option, given] : *values) {
    names_file = names_file || is_one_of(option->value_name, {"FILE", "DIR"});
    // Nothing is expanded or unescaped.
    for (const cli::OptionValue& value : given) RR_ASSERT(text.contains(value.text));
  }
  // parse_options() would open a path that the fuzzer has made up.
  if (!names_file) check_run(text);
}

}  // namespace redlock::fuzz
