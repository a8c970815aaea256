// The parsed reply to INFO.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "redis/reply.h"

namespace redlock::redis {

class ServerInfo {
 public:
  ServerInfo() = default;
  /// Parses the reply to INFO. The result is empty() if `reply` is not a bulk string.
  explicit ServerInfo(const Reply& reply);

  bool empty() const { return fields_.empty(); }
  /// Returns the value of the field `name`, escaped for printing; empty if the field is missing.
  std::string field(const std::string& name) const;
  /// The numeric value of a field; 0 if it is missing.
  std::int64_t number(const std::string& name) const;
  /// Whether the server evicts keys, locks included, when its memory is full.
  bool may_evict() const;
  /// Whether any database other than `db` contains keys.
  bool has_keys_outside(std::uint32_t db) const;

 private:
  std::map<std::string, std::string> fields_;
};

}  // namespace redlock::redis
