// Enumerates the jobs that match the glob. All masters are scanned first. The jobs are then read in
// pages, so that only their names have to fit into memory together.
#pragma once

#include <cstddef>
#include <functional>
#include <list>
#include <span>
#include <string>
#include <vector>

#include "base/log.h"
#include "client/batch_client.h"
#include "config/config.h"
#include "inspect/job_data.h"
#include "inspect/job_scan.h"

namespace redlock::inspect {

class Listing {
 public:
  using OnJob = std::function<void(const std::string& name, const JobCopies& copies)>;

  /// The arguments must outlive the listing.
  Listing(const config::Config& config, client::BatchClient& client, Log& log)
      : config_(config), client_(client), log_(log) {}

  /// Calls `on_job` in the order of the names, also for jobs that turn out to have no data. No
  /// request is pending during a call, so it may block.
  void for_each(const OnJob& on_job);
  /// Whether jobs may be missing, as far as is known yet.
  bool may_miss_jobs() const;
  /// Logs the problems. Returns the exit status: 0 if a quorum was read for every job.
  int report() const;

 private:
  struct Entry {
    std::string name;
    /// Owned by a scan.
    const std::string* key;
  };

  void scan(Progress& progress);
  std::vector<Entry> entries() const;
  void read_page(std::size_t deployment, std::span<JobCopies> page);
  const JobScan* locate(std::size_t deployment, JobData& job) const;
  bool is_undecided(const JobCopies& copies) const;
  void add_problem(const Problem& problem);

  const config::Config& config_;
  client::BatchClient& client_;
  Log& log_;
  std::list<JobScan> scans_;
  std::vector<Problem> problems_;
  bool has_incomplete_job_ = false;
};

/// Logs `problems`, as errors unless the result is `complete`. Returns the exit status.
int report_problems(const std::vector<Problem>& problems, bool complete, Log& log);

/// Prints a JSON array to stdout, element by element.
class JsonArrayPrinter {
 public:
  void add(const std::string& element);
  /// Closes the array and the line.
  void finish() const;

 private:
  bool empty_ = true;
};

}  // namespace redlock::inspect
