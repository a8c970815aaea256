// The programs to compare, which scripts/bench lists on stdin. They run in shuffled rounds so that
// background load affects them equally.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "execution.h"

namespace redlock::bench {

/// One tab-separated input line: ID, label, expected exit status, arguments; or ID, label,
/// "missing", reason.
struct Peer {
  std::string id;
  std::string label;
  int expected_status = 0;
  std::vector<std::string> argv;
  std::string missing;  ///< why the program is unavailable; otherwise empty

  bool present() const { return missing.empty(); }
};

struct Sampling {
  int rounds = 0;
  std::uint32_t seed = 0;
};

/// Reads stdin until EOF. A malformed line is fatal.
std::vector<Peer> read_peers();

/// Runs every available peer twice to warm the caches and exclude first-run effects.
void warm_up(const std::vector<Peer>& peers);

/// Runs every available peer once per round, in random order, and passes each result to `take`.
/// An unexpected exit status is fatal, because a program that fails early would appear fast.
void run_rounds(const std::vector<Peer>& peers, Sampling sampling,
                const std::function<void(std::size_t peer, const Execution&)>& take);

/// `fraction` is in [0, 1]. Returns 0 if `values` is empty.
double quantile(std::vector<double> values, double fraction);
double median(const std::vector<double>& values);

/// Appends the peer's ID and the median of `ms` to $BENCH_DATA, if set, for
/// scripts/maintainer/pictures.
void record_median(const Peer& peer, const std::vector<double>& ms);

}  // namespace redlock::bench
