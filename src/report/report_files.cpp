#include "report/report_files.h"

#include <string>

#include "os/clock.h"
#include "os/replace_file.h"

namespace redlock::report {

void write_report_files(const config::Config& config, const RunResult& result, Log& log) {
  RunRecord record = result.record.value_or(RunRecord());
  if (!result.record) record.began = record.ended = os::wall_now_ms();
  for (const Incident& incident : result.incidents.all) {
    const store::Notice::Kind kind = incident.notice.kind;
    if (kind != store::Notice::Kind::other) record.skip_reason = store::name_of(kind);
  }

  const auto write = [&log](const std::string& path, os::WriteMode mode,
                            const os::ContentBuilder& build_content) {
    if (path.empty()) return;
    const auto failure = os::replace_file(path, mode, build_content);
    if (failure) log.error(failure->message);
  };
  write(config.output.result_file, os::WriteMode::exclusive, [&](const std::string&) {
    return result_text(config.lock, record, result.verdict, result.exit);
  });
  write(config.output.metrics_file, os::WriteMode::shared, [&](const std::string& before) {
    return metrics_text(config.lock, record, result.verdict, result.exit, before);
  });
}

}  // namespace redlock::report
