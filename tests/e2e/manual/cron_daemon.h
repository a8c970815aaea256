// Runs a crontab under Debian's cron, with a preloaded clock that skips the wait.
#pragma once

#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "support/base/temp_dir.h"
#include "support/base/wait.h"
#include "support/manual/document.h"
#include "support/manual/sandbox.h"
#include "support/processes/launch.h"
#include "support/processes/process.h"

namespace redlock::test {

inline constexpr long kHalfPastTwo = 1'797'474'600;  // 2026-12-17 02:30 UTC

/// $1 is the crontab, $2 the start time, $3 the path of the next_minute library, $4 the crontab's
/// owner, $5 the host name.
inline constexpr const char* kCron = R"(
set -e
hostname "$5"
mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs /var/spool/cron
mkdir -m 1730 /var/spool/cron/crontabs
chgrp crontab /var/spool/cron/crontabs
printf %s "$1" | crontab -u "$4" -
exec env -i TZ=UTC RR_TIME="$2" LD_PRELOAD="$3" /usr/sbin/cron -f
)";

/// The command that runs kCron inside `sandbox`.
inline std::vector<std::string> cron_command(const Sandbox& sandbox, const std::string& crontab,
                                             const std::string& host) {
  const std::string library = "/srv/next_minute.so";  // the sandbox may hide the build directory
  if (!sandbox.exists(library)) sandbox.write(library, read_file(RR_NEXT_MINUTE));
  const std::string start = std::to_string(kHalfPastTwo - 30);
  return {"unshare", "--mount", "--uts", "sh",    "-c",           kCron,
          "sh",      crontab,   start,   library, sandbox.user(), host};
}

/// Starts cron on a simulated host whose clock immediately reaches 02:30. Jobs read the real clock,
/// so they get `zone` as TZ, which cron itself ignores. By default the host has a new name.
inline Run start_cron(const Sandbox& sandbox, const std::string& crontab, const std::string& zone,
                      std::string host = "") {
  static int hosts = 0;
  if (host.empty()) host = "web" + std::to_string(++hosts);
  return Launch(cron_command(sandbox, "TZ=" + zone + "\n" + crontab, host))
      .under(sandbox.command_prefix())
      .start();
}

/// Waits until the server has received `requests` requests and all cron jobs have exited.
inline void wait_for_jobs(Sandbox& sandbox, Run& cron, long long requests) {
  const bool finished = wait_until([&] {
    return cron.ended() ||
           (sandbox.server().script_calls() >= requests && children_of(cron.pid()).empty());
  });
  REQUIRE_MESSAGE((finished && !cron.ended()), "cron: " << cron.err());
}

/// Runs the jobs of `crontab` on `host` or a new one, where they send at least `requests` requests.
inline void run_cron(Sandbox& sandbox, const std::string& crontab, const std::string& zone,
                     long long requests, const std::string& host = "") {
  sandbox.server().reset_counters();
  Run cron = start_cron(sandbox, crontab, zone, host);
  wait_for_jobs(sandbox, cron, requests);
}

/// `lines`, after the PATH that the guide prescribes.
inline std::string with_path(const std::string& lines) {
  return line_in(guide("A first job", "PATH="), "PATH=") + "\n" + lines;
}

}  // namespace redlock::test
