#include "support/processes/terminal.h"

#include <doctest/doctest.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#include <array>
#include <utility>

namespace redlock::test {

Terminal::Terminal() {
  const UniqueFd low(::posix_openpt(O_RDWR | O_NOCTTY | O_CLOEXEC));
  master_ = UniqueFd(::fcntl(low.get(), F_DUPFD_CLOEXEC, 200));  // see launch.cpp
  REQUIRE(master_);
  REQUIRE(::grantpt(master_.get()) == 0);
  REQUIRE(::unlockpt(master_.get()) == 0);
  std::array<char, 128> name{};
  REQUIRE(::ptsname_r(master_.get(), name.data(), name.size()) == 0);
  path_ = name.data();
  ::fcntl(master_.get(), F_SETFL, O_NONBLOCK);
  resize(24, 80);
}

void Terminal::type(const std::string& keys) const {
  REQUIRE(::write(master_.get(), keys.data(), keys.size()) == static_cast<ssize_t>(keys.size()));
}

std::string Terminal::shown() const {
  std::string text;
  std::array<char, 4096> block{};
  for (ssize_t got = 0; (got = ::read(master_.get(), block.data(), block.size())) > 0;) {
    text.append(block.data(), static_cast<std::size_t>(got));
  }
  return text;
}

bool Terminal::is_sane() const {
  termios modes{};
  REQUIRE(::tcgetattr(master_.get(), &modes) == 0);
  return (modes.c_lflag & ICANON) != 0 && (modes.c_lflag & ECHO) != 0;
}

std::string Terminal::modes() const {
  termios modes{};
  REQUIRE(::tcgetattr(master_.get(), &modes) == 0);
  const std::pair<tcflag_t, const char*> flags[] = {
      {ICANON, "icanon"}, {ECHO, "echo"}, {ISIG, "isig"}, {IEXTEN, "iexten"}, {TOSTOP, "tostop"}};
  std::string text;
  for (const auto& [flag, name] : flags) {
    text += ((modes.c_lflag & flag) != 0 ? " " : " -") + std::string(name);
  }
  return text + ((modes.c_iflag & ICRNL) != 0 ? " icrnl" : " -icrnl") +
         ((modes.c_oflag & OPOST) != 0 ? " opost" : " -opost");
}

pid_t Terminal::foreground() const {
  pid_t group = 0;
  REQUIRE(::ioctl(master_.get(), TIOCGPGRP, &group) == 0);
  return group;
}

void Terminal::resize(unsigned short rows, unsigned short columns) const {
  const winsize size{rows, columns, 0, 0};
  REQUIRE(::ioctl(master_.get(), TIOCSWINSZ, &size) == 0);
}

}  // namespace redlock::test
