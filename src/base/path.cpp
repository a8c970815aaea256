#include "base/path.h"

#include <fcntl.h>
#include <unistd.h>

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

bool is_program(const std::string& name, const char* search_path) {
  const auto is_executable = [](const std::string& path) {
    // An old seccomp profile may reject faccessat2 with EPERM.
    return is_regular_file(path) &&
           (::faccessat(AT_FDCWD, path.c_str(), X_OK, AT_EACCESS) == 0 || errno == EPERM);
  };
  if (name.find('/') != std::string::npos) return is_executable(name);
  // As in execvp(3), an empty element, even the last, is the working directory.
  const std::string directories =
      std::string(search_path == nullptr ? "/bin:/usr/bin" : search_path) + ':';
  for (std::string_view rest = directories; !rest.empty();) {
    std::string path(take_field(rest, ":"));
    if (!path.empty()) path += '/';
    if (is_executable(path + name)) return true;
  }
  return false;
}

}  // namespace redlock
