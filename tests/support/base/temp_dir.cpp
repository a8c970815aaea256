#include "support/base/temp_dir.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <stdexcept>
#include <system_error>

#include "base/unique_fd.h"

namespace redlock::test {

TempDir::TempDir() {
  std::string name = (std::filesystem::temp_directory_path() / "rr-test-XXXXXX").string();
  if (::mkdtemp(name.data()) == nullptr) throw std::runtime_error("mkdtemp " + name + " failed");
  path_ = name;
}

TempDir::~TempDir() {
  std::error_code ignored;  // a destructor must not throw
  std::filesystem::remove_all(path_, ignored);
}

std::string TempDir::write(const std::string& name, const std::string& content, int mode) const {
  const std::string path = file(name);

  // The path is used only once, because a job that waits for the file may delete it immediately.
  const UniqueFd out(::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, mode));
  if (!out || ::fchmod(out.get(), static_cast<mode_t>(mode)) != 0 ||
      ::write(out.get(), content.data(), content.size()) != std::ssize(content)) {
    throw std::system_error(errno, std::generic_category(), "cannot write " + path);
  }
  return path;
}

bool exists(const std::string& path) {
  return ::access(path.c_str(), F_OK) == 0;
}

void touch(const std::string& path) {
  std::ofstream(path, std::ios::app).flush();
}

std::string read_file(const std::string& path) {
  // Streams would be several times slower, and some tests poll every file in /proc.
  const UniqueFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  std::string content;
  char block[4096];
  for (ssize_t got = 0; (got = ::read(file.get(), block, sizeof block)) > 0;)
    content.append(block, static_cast<std::size_t>(got));
  return content;
}

}  // namespace redlock::test
