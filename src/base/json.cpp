#include "base/json.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <nlohmann/json.hpp>

#include "base/printable.h"
#include "base/unicode.h"

namespace redlock {
namespace {

std::string json_escape(Character character) {
  const std::string quoted = nlohmann::json(character.bytes).dump(-1, ' ', /*ensure_ascii=*/true);
  return quoted.substr(1, quoted.size() - 2);
}

}  // namespace

std::string json_string(std::string_view text) {
  // U+FFFD in place of an invalid byte would give two jobs the same name.
  const std::string valid = replace_characters(
      text, &Character::is_invalid, [](Character byte) { return escaped_byte(byte.bytes[0]); });
  // Escape more than JSON requires, because the output may be displayed on a terminal.
  return replace_characters(nlohmann::json(valid).dump(), &Character::is_unprintable, json_escape);
}

JsonObject& JsonObject::json(std::string_view name, std::string_view value) {
  if (!members_.empty()) members_ += ',';
  members_.append(json_string(name)).append(1, ':').append(value);
  return *this;
}

std::string json_array(const std::vector<std::string>& elements) {
  return fmt::format("[{}]", fmt::join(elements, ","));
}

}  // namespace redlock
