// Recognizes the programs that start another program, by their file names.
#pragma once

#include <string_view>

#include "base/files.h"
#include "base/text.h"

namespace redlock {

enum class Launcher {
  none,
  shell,
  interpreter,  ///< its argument is a script, which it does not search in PATH
  wrapper,      ///< its arguments are a command
};

inline Launcher launcher_of(std::string_view path) {
  static constexpr WordList kShells = {"sh",   "bash", "dash", "zsh", "ksh", "ksh93",
                                       "mksh", "ash",  "fish", "csh", "tcsh"};
  static constexpr WordList kInterpreters = {"node",   "nodejs", "deno", "bun",
                                             "luajit", "java",   "pwsh", "Rscript"};
  // Interpreters whose name may end in a version, as in python3.13. `node2` is more likely a host.
  static constexpr WordList kVersionedInterpreters = {"python", "pypy", "perl", "ruby",
                                                      "php",    "lua",  "tclsh"};
  static constexpr WordList kWrappers = {"env",         "exec",        "sudo",
                                         "doas",        "su",          "runuser",
                                         "setpriv",     "gosu",        "su-exec",
                                         "nice",        "ionice",      "chrt",
                                         "taskset",     "numactl",     "nocache",
                                         "prlimit",     "timeout",     "time",
                                         "nohup",       "setsid",      "stdbuf",
                                         "unbuffer",    "chronic",     "cronic",
                                         "flock",       "run-one",     "run-parts",
                                         "chroot",      "unshare",     "nsenter",
                                         "systemd-run", "systemd-cat", "systemd-inhibit",
                                         "xargs",       "xvfb-run",    "busybox",
                                         "npx"};

  const std::string_view program = file_name_of(path);
  if (is_one_of(program, kShells)) return Launcher::shell;
  if (is_one_of(program, kWrappers)) return Launcher::wrapper;
  const std::string_view unversioned =
      program.substr(0, program.find_last_not_of("0123456789.") + 1);
  const bool interprets =
      is_one_of(program, kInterpreters) || is_one_of(unversioned, kVersionedInterpreters);
  return interprets ? Launcher::interpreter : Launcher::none;
}

}  // namespace redlock
