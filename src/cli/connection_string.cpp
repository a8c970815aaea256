#include "cli/connection_string.h"

#include <fmt/format.h>

#include <map>
#include <vector>

#include "base/text.h"
#include "redis/url.h"

namespace redlock::cli {

std::optional<std::string> url_for_connection_string(std::string_view text) {
  std::vector<std::string_view> hosts;
  std::map<std::string, std::string> options;
  while (!text.empty()) {
    std::string_view field = trim_blanks(take_field(text, ","));
    if (field.find('=') != std::string_view::npos) {
      const std::string name = ascii_lower(trim_blanks(take_field(field, "=")));
      options[name] = trim_blanks(field);
    } else if (options.empty()) {  // a later field could be the rest of a password
      if (field.find_first_of("@/") != std::string_view::npos) return std::nullopt;
      hosts.push_back(field);
    }
  }
  if (hosts.empty() || options.empty()) return std::nullopt;

  const bool tls = options.contains("ssl") && ascii_lower(options["ssl"]) != "false";
  const bool sentinel = options.contains("servicename");
  const char* const kind = sentinel ? "+sentinel" : hosts.size() > 1 ? "+cluster" : "";
  std::string url = fmt::format("{}{}://", tls ? "rediss" : "redis", kind);
  if (options.contains("user")) url += "USER";
  if (options.contains("password")) url += ":PASSWORD";
  if (!url.ends_with('/')) url += '@';
  for (const std::string_view host : hosts) {
    // With TLS, the default port of StackExchange.Redis differs from that of a URL.
    const bool needs_port = tls && !sentinel && host.find(':') == std::string_view::npos;
    url.append(host).append(needs_port ? ":6380," : ",");
  }
  url.pop_back();
  for (const char* const name : {"servicename", "defaultdatabase"}) {
    if (options.contains(name)) url.append("/").append(options[name]);
  }
  if (!redis::parse_url(url)) return std::nullopt;
  return url;
}

}  // namespace redlock::cli
