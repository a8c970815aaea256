// Report sections. Each runs its measurements and prints plain text of at most 100 columns.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "peers.h"

namespace redlock::bench {

/// Total process cost, with ratios to the peers `true`, `flock` and `floor`.
void report_cost(const std::vector<Peer>& peers, Sampling sampling);

/// Time per phase, and the requests sent. Every peer must run stamp as COMMAND, and any Redis lock
/// must use the server on `port`.
void report_phases(const std::vector<Peer>& peers, Sampling sampling, std::uint16_t port);

/// Memory and wake-ups while COMMAND runs. `argv` starts redlock-run with the server on `port` and
/// an idle COMMAND that outlasts the measurement. It is terminated afterwards.
void report_holding(const std::vector<std::string>& argv, std::uint16_t port);

/// Handoff latency with two waiters. The program `section` and its arguments are appended to each
/// peer's command line. `work` is a scratch directory.
void report_handoff(const std::vector<Peer>& peers, Sampling sampling, const std::string& section,
                    const std::string& work);

/// Cost of 10, 100 and 1,000 concurrent waiters, including the load on the server on `port`. Each
/// peer's label starts with its maximum number of waiters.
void report_stampede(const std::vector<Peer>& peers, std::uint16_t port, const std::string& section,
                     const std::string& work);

/// Load on the server on `port` from 1,000 concurrent runs of `argv`. Each must exit with 75.
void report_refusals(const std::vector<std::string>& argv, std::uint16_t port,
                     const std::string& work);

/// Cost of a run and of a skip with --once-for, and the time until 10 and 100 waiters have exited
/// after a success. `argv` starts redlock-run with servers that include the one on `port`.
void report_once(const std::vector<std::string>& argv, int rounds, std::uint16_t port,
                 const std::string& section, const std::string& work);

/// Prints one table cell: the number of jobs of 0.1 to 0.2 s that end within `duration`, followed
/// by " (STATUSxRUNS)" for each exit status other than 0 and the site's expected one. Each of
/// `sites` has four callers, and all use one lock. The program `section` and its arguments are
/// appended to their command lines. `work` is a scratch directory.
///
/// Overlapping jobs are fatal. SIGINT and SIGTERM end the runs, and then this process.
void report_busy(const std::vector<Peer>& sites, std::chrono::seconds duration, std::uint32_t seed,
                 const std::string& section, const std::string& work);

}  // namespace redlock::bench
