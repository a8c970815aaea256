#include "inspect/listing.h"

#include <algorithm>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include "core/deadlines.h"
#include "inspect/job_query.h"
#include "inspect/lock_query.h"
#include "store/keys.h"

namespace redlock::inspect {
namespace {

/// Each page costs a connection and a few round trips per deployment. A parsed history takes about
/// 6 KiB per deployment.
constexpr std::size_t kHistoriesPerPage = 500;
constexpr std::size_t kLocksPerPage = 4000;
/// One cause can affect every job.
constexpr std::size_t kMaxLoggedProblems = 20;

const std::optional<redis::Failure>& error_of(const JobScan& scan) {
  return scan.failure ? scan.failure : scan.error;
}

}  // namespace

void Listing::for_each(const OnJob& on_job) {
  Progress progress(log_);
  scan(progress);
  const std::vector<Entry> all = entries();
  const std::size_t deployments = config_.servers.urls.size();
  const std::size_t page_size =
      config_.action == config::Action::list ? kLocksPerPage : kHistoriesPerPage;
  for (std::size_t first = 0; first < all.size(); first += page_size) {
    progress.set_read(first, all.size());
    std::vector<JobCopies> page(std::min(page_size, all.size() - first));
    for (std::size_t i = 0; i < page.size(); ++i)
      page[i].assign(deployments, {.key = LockKey(*all[first + i].key)});
    for (std::size_t i = 0; i < deployments; ++i) read_page(i, page);
    for (std::size_t i = 0; i < page.size(); ++i) {
      for (const Problem& problem : problems_of(page[i])) add_problem(problem);
      has_incomplete_job_ = has_incomplete_job_ || !is_complete(page[i]) || is_undecided(page[i]);
      on_job(all[first + i].name, page[i]);
    }
  }
}

/// A migrated key can be missed on both nodes, so the target is scanned again after the source.
void Listing::scan(Progress& progress) {
  scans_ = client_.query<JobScan>(client::Scope::masters, config_, &progress);
  std::vector<redis::Endpoint> scanned;
  scanned.reserve(scans_.size());
  for (const JobScan& scan : scans_) scanned.push_back(scan.endpoint);
  std::vector<std::vector<redis::Endpoint>> rescan(config_.servers.urls.size());
  for (const JobScan& scan : scans_) scan.add_rescan_nodes(scanned, rescan[scan.server_index]);
  for (std::size_t i = 0; i < rescan.size(); ++i) {
    scans_.splice(scans_.end(), client_.query_nodes<JobScan>(i, rescan[i], config_, &progress));
  }
  for (const JobScan& scan : scans_) {
    if (error_of(scan)) add_problem({scan.server, *error_of(scan)});
    if (scan.warning) log_.warning(Problem(scan.server, *scan.warning).text);
  }
}

std::vector<Listing::Entry> Listing::entries() const {
  std::vector<Entry> all;
  for (const JobScan& scan : scans_) {
    for (const auto& [key, found] : scan.found)
      all.push_back({store::name_of(key, config_.lock.prefix).value(), &key});
  }
  const auto identity = [](const Entry& entry) { return std::tie(entry.name, *entry.key); };
  std::ranges::sort(all, {}, identity);
  all.erase(std::ranges::unique(all, {}, identity).begin(), all.end());
  return all;
}

/// Returns the scan of the node from which to read `job`, or nullptr if the scans have determined
/// its data or its error.
const JobScan* Listing::locate(std::size_t deployment, JobData& job) const {
  const JobScan* node = nullptr;
  const JobScan* failed = nullptr;
  bool needs_read = false;
  std::uint64_t counter = 0;
  for (const JobScan& scan : scans_) {
    if (scan.server_index != deployment) continue;
    if (error_of(scan)) failed = &scan;
    if (const auto slots = scan.slots.find(job.key.get()); slots != scan.slots.end())
      job.scanned_slots.insert(slots->second.begin(), slots->second.end());
    const auto found = scan.found.find(job.key.get());
    if (found == scan.found.end() || scan.failure) continue;
    node = &scan;
    needs_read = needs_read || found->second.needs_read;
    counter = std::max(counter, found->second.counter);
  }
  if (node != nullptr) {
    job.server = node->server;
    if (needs_read || failed != nullptr) return node;
    job.locks[0].fence = counter;
  } else if (failed != nullptr) {
    job.server = failed->server;
    job.lock_error = error_of(*failed);
  }
  return nullptr;
}

void Listing::read_page(std::size_t deployment, std::span<JobCopies> page) {
  std::vector<redis::Endpoint> nodes;
  std::map<std::string, std::vector<JobData*>> jobs;
  for (JobCopies& copies : page) {
    const JobScan* const scan = locate(deployment, copies[deployment]);
    if (scan == nullptr) continue;
    std::vector<JobData*>& on_node = jobs[scan->endpoint.display()];
    if (on_node.empty()) nodes.push_back(scan->endpoint);
    on_node.push_back(&copies[deployment]);
  }
  const JobQuery::SelectJobs select = [&jobs](const client::ServerResult& server) {
    return jobs.at(server.endpoint.display());
  };
  for (const JobQuery& query : client_.query_nodes<JobQuery>(deployment, nodes, config_, select)) {
    if (!query.failure) continue;
    for (JobData* job : select(query)) job->lock_error = query.failure;
    // Later pages do not wait for this node again.
    for (JobScan& scan : scans_) {
      if (scan.endpoint == query.endpoint) scan.failure = query.failure;
    }
  }
}

/// Whether the output for this job depends on the servers that could not be read.
bool Listing::is_undecided(const JobCopies& copies) const {
  if (config_.action != config::Action::list)
    return !config_.inspect.within && is_pause_unknown(copies);
  std::vector<LockView::Server> servers;
  for (const JobData& copy : copies) servers.push_back(server_view(copy, 0));
  return is_pause_unknown(copies) ||
         view_of(copies.front().key, std::move(servers), copies.size()).is_undecided();
}

void Listing::add_problem(const Problem& problem) {
  if (problems_.size() < kMaxLoggedProblems &&
      std::ranges::count(problems_, problem.text, &Problem::text) == 0)
    problems_.push_back(problem);
}

bool Listing::may_miss_jobs() const {
  std::set<std::size_t> failed;
  for (const JobScan& scan : scans_) {
    if (error_of(scan)) failed.insert(scan.server_index);
  }
  const std::size_t total = config_.servers.urls.size();
  return total - failed.size() < core::quorum_of(total);
}

int Listing::report() const {
  return report_problems(problems_, !may_miss_jobs() && !has_incomplete_job_, log_);
}

int report_problems(const std::vector<Problem>& problems, bool complete, Log& log) {
  for (const Problem& problem : problems)
    log.write(complete ? LogLevel::warning : LogLevel::error, problem.text);
  if (complete) return 0;
  log.error("the result is incomplete");
  return exit_status_of(problems);
}

void JsonArrayPrinter::add(const std::string& element) {
  print(std::exchange(empty_, false) ? "[" : ",");
  print(element);
}

void JsonArrayPrinter::finish() const {
  print(empty_ ? "[]\n" : "]\n");
}

}  // namespace redlock::inspect
