#include "os/file_stamp.h"

#include <sys/stat.h>

namespace redlock::os {

FileStamp stamp_files(const std::vector<std::string>& paths) {
  FileStamp stamp;
  for (const std::string& path : paths) {
    struct stat file{};
    if (::stat(path.c_str(), &file) != 0) file = {};
    // ctime, because cp -p and rsync preserve mtime.
    stamp.push_back({static_cast<std::int64_t>(file.st_dev), static_cast<std::int64_t>(file.st_ino),
                     file.st_size, file.st_ctim.tv_sec, file.st_ctim.tv_nsec});
  }
  return stamp;
}

}  // namespace redlock::os
