#include "report/report_files.h"

#include <string>

#include "os/clock.h"
#include "os/replace_file.h"

namespace redlock::report {

void write_report_files(const config::Config& config, const core::Verdict& verdict,
                        const config::ProcessExit& end, const std::optional<RunRecord>& run_record,
                        Log& log) {
  RunRecord record = run_record.value_or(RunRecord());
  if (!run_record) record.began = record.ended = os::wall_now_ms();

  const auto write = [&log](const std::string& path, os::WriteMode mode,
                            const os::ContentBuilder& build_content) {
    if (path.empty()) return;
    const auto failure = os::replace_file(path, mode, build_content);
    if (failure) log.error(failure->message);
  };
  write(config.output.result_file, os::WriteMode::exclusive,
        [&](const std::string&) { return result_text(config.lock, record, verdict, end); });
  write(config.output.metrics_file, os::WriteMode::shared, [&](const std::string& before) {
    return metrics_text(config.lock, record, verdict, end, before);
  });
}

}  // namespace redlock::report
