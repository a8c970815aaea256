#include "support/program/lock_run.h"

#include <algorithm>
#include <cstdlib>
#include <filesystem>

#ifndef RR_BINARY
#define RR_BINARY "redlock-run"
#endif
#ifndef RR_PROBE
#define RR_PROBE "probe"
#endif

namespace redlock::test {
namespace {

std::string from_environment(const char* name, const char* fallback) {
  const char* value = std::getenv(name);
  return value != nullptr ? value : fallback;
}

std::vector<std::string> joined(std::vector<std::string> first,
                                const std::vector<std::string>& second) {
  first.append_range(second);
  return first;
}

}  // namespace

std::string binary() {
  return from_environment("RR_BINARY", RR_BINARY);
}
std::string probe() {
  return from_environment("RR_PROBE", RR_PROBE);
}

Launch redlock(const std::vector<std::string>& args) {
  return Launch(joined({binary()}, args));
}

Launch redlock(const RedisServer& server, const std::vector<std::string>& args) {
  return redlock(joined({"-r", server.url()}, args));
}

Launch probe_job(const RedisServer& server, const std::vector<std::string>& options,
                 const std::vector<std::string>& actions) {
  return redlock(server, joined(joined(options, {"job", probe()}), actions));
}

Launch cmake_install(const std::string& prefix) {
  // Naming the default component gives the manifest another name. install_manifest.txt records the
  // user's own installation, and belongs to root after `sudo cmake --install`.
  return Launch({"cmake", "--install", std::filesystem::path(binary()).parent_path(), "--component",
                 "Unspecified", "--prefix", prefix});
}

bool only_records_left(RedisServer& server) {
  const std::vector<std::string> keys = server.keys();
  return std::all_of(keys.begin(), keys.end(), [&server](const std::string& key) {
    const bool history = contains(key, ":history{") && key.ends_with("}:fence");
    return key.ends_with(":fence") && (server.pttl(key) == -1) != history;
  });
}

std::vector<std::string> split_at_nul(const std::string& text) {
  std::vector<std::string> parts;
  for (std::size_t start = 0; start < text.size();) {
    const std::size_t end = text.find('\0', start);
    parts.push_back(text.substr(start, end - start));
    if (end == std::string::npos) break;
    start = end + 1;
  }
  return parts;
}

}  // namespace redlock::test
