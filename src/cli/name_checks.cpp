#include "cli/name_checks.h"

#include <fmt/format.h>

#include <string>
#include <string_view>

#include "base/path.h"
#include "base/text.h"
#include "redis/url.h"

namespace redlock::cli {
namespace {

enum class Launcher {
  none,
  shell,
  interpreter,  ///< its argument is a script, which it does not search in PATH
  wrapper,      ///< its arguments are a command
};

constexpr std::string_view kShells = "sh,bash,dash,zsh,ksh,ksh93,mksh,ash,fish,csh,tcsh";
constexpr std::string_view kInterpreters = "node,nodejs,deno,bun,luajit,java,pwsh,Rscript";
/// These may have a version suffix, as in python3.13. `node2` is more likely the name of a machine.
constexpr std::string_view kVersionedInterpreters = "python,pypy,perl,ruby,php,lua,tclsh";
constexpr std::string_view kWrappers =
    "env,exec,sudo,doas,su,runuser,setpriv,gosu,su-exec,nice,ionice,chrt,taskset,numactl,nocache,"
    "prlimit,timeout,time,nohup,setsid,stdbuf,unbuffer,chronic,cronic,flock,run-one,run-parts,"
    "chroot,unshare,nsenter,systemd-run,systemd-cat,systemd-inhibit,xargs,xvfb-run,busybox,npx";

Launcher launcher_of(std::string_view name) {
  const std::string_view program = file_name_of(name);
  // `team/php` and `/var/lock/php` are ordinary names.
  if (program != name && !name.substr(0, name.rfind('/')).ends_with("bin")) return Launcher::none;
  if (in_comma_list(program, kShells)) return Launcher::shell;
  if (in_comma_list(program, kWrappers)) return Launcher::wrapper;
  const std::string_view unversioned =
      program.substr(0, program.find_last_not_of("0123456789.") + 1);
  const bool interprets =
      in_comma_list(program, kInterpreters) || in_comma_list(unversioned, kVersionedInterpreters);
  return interprets ? Launcher::interpreter : Launcher::none;
}

/// Whether the operands read better as NAME and COMMAND than as a command that begins with NAME.
bool is_intended_name(Launcher launcher, const CommandLine& line) {
  const std::string& next = line.rest.front();
  if (next == "--" || file_name_of(next) == file_name_of(*line.name)) return true;
  if (line.name_follows_separator) return false;
  if (next == "-c") return launcher != Launcher::shell;
  if (next == "--command") return true;
  return launcher == Launcher::interpreter && next.find('/') == std::string::npos;
}

}  // namespace

void check_name(Settings& settings, const CommandLine& line) {
  const bool is_url = redis::is_url(*line.name);
  const Launcher launcher = launcher_of(*line.name);
  if (line.rest.empty() || (!is_url && launcher == Launcher::none)) return;
  const std::string text =
      fmt::format("the lock is named '{}': is {}?", *line.name,
                  is_url ? "-r missing before it" : "NAME missing before the command");
  if (is_intended_name(launcher, line)) {
    settings.warnings.push_back({LogLevel::warning, text});
  } else {
    settings.warnings.push_back({LogLevel::error, text + " If not, put -- after NAME"});
  }
}

}  // namespace redlock::cli
