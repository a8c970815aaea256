// Temporary directories and file helpers.
#pragma once

#include <string>

namespace redlock::test {

/// Removed recursively by the destructor.
class TempDir {
 public:
  TempDir();
  TempDir(const TempDir&) = delete;
  TempDir& operator=(const TempDir&) = delete;
  ~TempDir();

  const std::string& path() const { return path_; }
  /// The path of `name` in this directory; the file need not exist.
  std::string file(const std::string& name) const { return path_ + "/" + name; }
  /// Writes a file with these permissions; returns its path.
  std::string write(const std::string& name, const std::string& content, int mode = 0644) const;

 private:
  std::string path_;
};

bool exists(const std::string& path);
/// Creates an empty file if none exists; used to synchronize with other processes.
void touch(const std::string& path);
/// The whole file; empty when it cannot be read.
std::string read_file(const std::string& path);

}  // namespace redlock::test
