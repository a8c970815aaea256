#include "redis/server_info.h"

#include <algorithm>
#include <charconv>
#include <string_view>

#include "base/printable.h"
#include "base/text.h"

namespace redlock::redis {

ServerInfo::ServerInfo(const Reply& reply) {
  std::string_view rest = reply.kind == Reply::Kind::text ? reply.text : std::string_view();
  while (!rest.empty()) {
    const std::string_view line = take_field(rest, "\r\n");
    const std::size_t colon = line.find(':');
    if (colon != std::string_view::npos) {
      fields_[std::string(line.substr(0, colon))] = printable(line.substr(colon + 1));
    }
  }
}

std::string ServerInfo::field(const std::string& name) const {
  const auto found = fields_.find(name);
  return found == fields_.end() ? "" : found->second;
}

std::int64_t ServerInfo::number(const std::string& name) const {
  const std::string text = field(name);
  std::int64_t value = 0;
  std::from_chars(text.data(), text.data() + text.size(), value);
  return value;
}

bool ServerInfo::has_keys_outside(std::uint32_t db) const {
  const std::string own = "db" + std::to_string(db);
  return std::ranges::any_of(fields_, [&own](const auto& field) {
    return field.first.starts_with("db") && field.first != own && field.second.starts_with("keys=");
  });
}

bool ServerInfo::may_evict() const {
  const std::string policy = field("maxmemory_policy");
  return number("maxmemory") > 0 && !policy.empty() && policy != "noeviction";
}

}  // namespace redlock::redis
