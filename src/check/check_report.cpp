// The output of --check, as text or JSON.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <climits>
#include <cstdint>
#include <string_view>
#include <utility>

#include "base/json.h"
#include "base/printable.h"
#include "base/secrets.h"
#include "check/check.h"
#include "inspect/output.h"
#include "render/table.h"

namespace redlock::check {
namespace {

constexpr std::array kGrades = {"OK", "WARN", "FAIL"};

std::string text_of(const std::vector<Finding>& findings) {
  const bool coloured = render::use_colours();
  std::string text;
  for (const Finding& finding : findings) {
    const char* const grade = kGrades[static_cast<std::size_t>(finding.severity)];
    const std::string first = fmt::format("  {:<4}  {:<11}  ", grade, finding.category);
    std::string lines = render::wrap(first, mask_secrets(finding.text));
    lines.replace(2, std::string_view(grade).size(),
                  render::colourize(grade, finding.severity, coloured));
    text += lines;
  }
  return text;
}

std::string finding_json(const Finding& finding) {
  return JsonObject()
      .text("grade", kGrades[static_cast<std::size_t>(finding.severity)])
      .text("about", finding.category)
      .text("text", mask_secrets(finding.text))
      .done();
}

std::string server_json(const ServerFindings& one) {
  return JsonObject()
      .text("server", one.server)
      .text("summary", one.summary)
      .json("findings", json_array(one.findings, finding_json))
      .done();
}

/// Each server's address and database, sorted so that the output of two hosts can be compared.
std::vector<std::pair<std::string, std::uint32_t>> databases_of(const config::Config& config) {
  std::vector<std::pair<std::string, std::uint32_t>> databases;
  databases.reserve(config.servers.urls.size());
  for (const redis::Url& url : config.servers.urls) databases.emplace_back(url.address(), url.db);
  std::ranges::sort(databases);
  return databases;
}

std::string sharing_text(const config::Config& config) {
  std::string text = "hosts share locks only if they use the same servers, databases and prefix:\n";
  for (const auto& [address, db] : databases_of(config))
    text += fmt::format("  server {}, database {}\n", address, db);
  return text + fmt::format("  prefix '{}'\n", printable(config.lock.prefix, SIZE_MAX));
}

std::string database_json(const std::pair<std::string, std::uint32_t>& database) {
  return JsonObject().text("url", database.first).number("database", database.second).done();
}

std::string sources_text(const config::Sources& sources) {
  std::string file = sources.file.empty() ? "none" : printable(sources.file, PATH_MAX);
  if (!sources.hidden_file.empty()) {
    file += fmt::format(" ({} is not read)", printable(sources.hidden_file, PATH_MAX));
  }
  return fmt::format("configuration file: {}\nsource of the server URL: {}\n", file,
                     sources.servers);
}

}  // namespace

void print_findings(const config::Config& config, const std::vector<ServerFindings>& servers,
                    const std::vector<Finding>& list) {
  std::string text;
  if (config.output.json) {
    text = JsonObject()
               .json("servers", json_array(servers, server_json))
               .json("findings", json_array(list, finding_json))
               .json("databases", json_array(databases_of(config), database_json))
               .text("prefix", config.lock.prefix)
               .json("config_file", inspect::text_or_null(config.sources.file))
               .json("hidden_config_file", inspect::text_or_null(config.sources.hidden_file))
               .text("server_source", config.sources.servers)
               .done() +
           '\n';
  } else {
    for (const ServerFindings& one : servers) {
      text += one.server;
      if (!one.summary.empty()) text += ": " + one.summary;
      text += '\n';
      text += text_of(one.findings);
    }
    if (!list.empty()) text += "all servers\n" + text_of(list);
    text += sharing_text(config) + sources_text(config.sources);
  }

  inspect::print(text);
}

}  // namespace redlock::check
