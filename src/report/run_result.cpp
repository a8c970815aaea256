#include "report/run_result.h"

#include <string>

#include "os/clock.h"
#include "report/metrics.h"
#include "report/report_writer.h"
#include "store/keys.h"

namespace redlock::report {
namespace {

/// Limits the delay that a hung file system can cause.
constexpr Duration kReportTimeout = Duration::seconds(2);

RunRecord record_without_lock(const config::LockConfig& lock) {
  RunRecord record;
  record.began_ms = record.ended_ms = os::wall_ms();
  record.occurrence = lock.occurrence.id;
  return record;
}

}  // namespace

void write_report_files(const config::Config& config, const RunResult& result, Log& log) {
  RunRecord record = result.record ? *result.record : record_without_lock(config.lock);
  for (const Incident& incident : result.incidents.all) {
    const store::Notice::Kind kind = incident.notice.kind;
    if (kind != store::Notice::Kind::other) record.skip_reason = store::name_of(kind);
  }
  const auto write = [&log](const std::string& path, WriteMode mode,
                            const ContentBuilder& build_content) {
    if (path.empty()) return;
    const auto failure = write_report(path, mode, build_content, kReportTimeout);
    if (failure) log.error(failure->message);
  };
  write(config.output.result_file, WriteMode::exclusive, [&](const std::string&) {
    return result_text(config.lock, record, result.verdict, result.exit);
  });
  write(config.output.metrics_file, WriteMode::shared, [&](const std::string& before) {
    return metrics_text(config.lock.name, record, result.verdict, result.exit, before);
  });
}

}  // namespace redlock::report
