// A pseudo-terminal whose master side is controlled by the test.
#pragma once

#include <sys/types.h>

#include <string>

#include "base/unique_fd.h"

namespace redlock::test {

class Terminal {
 public:
  Terminal();

  /// The device, for Launch::on_terminal().
  const std::string& path() const { return path_; }
  /// Sends keystrokes; "\x03" is Ctrl-C.
  void type(const std::string& keys) const;
  /// The output since the previous call; never blocks.
  std::string shown() const;
  /// True if echo and canonical mode are enabled.
  bool is_sane() const;
  /// The commonly changed terminal modes, in stty notation.
  std::string modes() const;
  /// The foreground process group; 0 if there is none.
  pid_t foreground() const;
  void resize(unsigned short rows, unsigned short columns) const;
  /// Closes the master side, as closing the window or losing the connection does.
  void hang_up() { master_.reset(); }

 private:
  UniqueFd master_;
  std::string path_;
};

}  // namespace redlock::test
