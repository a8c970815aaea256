#include "base/path.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <climits>

#include "base/small_file.h"
#include "base/text.h"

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

std::vector<std::string> program_paths(const std::string& name, const char* search_path) {
  if (name.find('/') != std::string::npos) return {name};
  // An empty element, even the last, is the working directory.
  const std::string directories =
      std::string(search_path == nullptr ? "/bin:/usr/bin" : search_path) + ':';
  std::vector<std::string> paths;
  for (std::string_view rest = directories; !rest.empty();) {
    std::string path(take_field(rest, ":"));
    if (!path.empty()) path += '/';
    paths.push_back(path + name);
  }
  return paths;
}

bool is_program(const std::string& name, const char* search_path) {
  return std::ranges::any_of(program_paths(name, search_path), [](const std::string& path) {
    // An old seccomp profile may reject faccessat2 with EPERM.
    return is_regular_file(path) &&
           (::faccessat(AT_FDCWD, path.c_str(), X_OK, AT_EACCESS) == 0 || errno == EPERM);
  });
}

}  // namespace redlock
