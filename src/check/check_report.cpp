// The output of --check, as text or JSON.
#include <fmt/format.h>

#include <array>
#include <climits>
#include <cstdio>
#include <string_view>

#include "base/json.h"
#include "base/printable.h"
#include "check/check.h"
#include "report/table.h"

namespace redlock::check {
namespace {

constexpr std::array kGrades = {"OK", "WARN", "FAIL"};

std::string text_of(const std::vector<Finding>& findings) {
  const bool coloured = report::use_colours();
  std::string text;
  for (const Finding& finding : findings) {
    const char* const grade = kGrades[static_cast<std::size_t>(finding.severity)];
    const std::string first = fmt::format("  {:<4}  {:<11}  ", grade, finding.category);
    std::string lines = report::wrap(first, finding.text);
    lines.replace(2, std::string_view(grade).size(),
                  report::colourize(grade, finding.severity, coloured));
    text += lines;
  }
  return text;
}

std::string json_of(const std::vector<Finding>& findings) {
  std::vector<std::string> all;
  all.reserve(findings.size());
  for (const Finding& finding : findings) {
    all.push_back(JsonObject()
                      .text("grade", kGrades[static_cast<std::size_t>(finding.severity)])
                      .text("about", finding.category)
                      .text("text", finding.text)
                      .done());
  }
  return json_array(all);
}

std::string json_of(const ServerFindings& one) {
  return JsonObject()
      .text("server", one.server)
      .text("summary", one.summary)
      .json("findings", json_of(one.findings))
      .done();
}

std::string sources_text(const config::Sources& sources) {
  std::string file = sources.file.empty() ? "none" : printable(sources.file, PATH_MAX);
  if (!sources.hidden_file.empty()) {
    file += fmt::format(" ({} is not read)", printable(sources.hidden_file, PATH_MAX));
  }
  return fmt::format("configuration file: {}\nsource of the server URL: {}\n", file,
                     sources.servers);
}

std::string path_json(const std::string& path) {
  return path.empty() ? "null" : json_string(path);
}

}  // namespace

void print_findings(const config::Config& config, const std::vector<ServerFindings>& servers,
                    const std::vector<Finding>& list) {
  std::string text;
  if (config.output.json) {
    std::vector<std::string> all;
    all.reserve(servers.size());
    for (const ServerFindings& one : servers) all.push_back(json_of(one));
    text = JsonObject()
               .json("servers", json_array(all))
               .json("findings", json_of(list))
               .json("config_file", path_json(config.sources.file))
               .json("hidden_config_file", path_json(config.sources.hidden_file))
               .text("server_source", config.sources.servers)
               .done() +
           '\n';
  } else {
    for (const ServerFindings& one : servers) {
      text += one.server + (one.summary.empty() ? "" : ": " + one.summary) + '\n';
      text += text_of(one.findings);
    }
    if (!list.empty()) text += "all servers\n" + text_of(list);
    text += sources_text(config.sources);
  }
  std::fwrite(text.data(), 1, text.size(), stdout);
}

}  // namespace redlock::check
