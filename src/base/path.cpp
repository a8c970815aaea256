#include "base/path.h"

#include <unistd.h>

#include <array>
#include <climits>

namespace redlock {

std::string current_directory() {
  std::array<char, PATH_MAX> path{};
  return ::getcwd(path.data(), path.size()) != nullptr ? path.data() : "";
}

std::string absolute_path(const std::string& path) {
  const std::string cwd = path.starts_with('/') ? "" : current_directory();
  return cwd.empty() ? path : cwd + "/" + path;
}

std::string read_symlink(const std::string& path) {
  std::array<char, PATH_MAX> target{};
  const ssize_t length = ::readlink(path.c_str(), target.data(), target.size());
  return {target.data(), length > 0 ? static_cast<std::size_t>(length) : 0};
}

}  // namespace redlock
