// A minimal JSON writer for machine-readable output.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace redlock {

/// Returns `text` as a quoted JSON string. Invalid UTF-8 bytes become the text \xNN.
std::string json_string(std::string_view text);

/// Builds a JSON object. Members appear in insertion order.
class JsonObject {
 public:
  JsonObject& text(std::string_view name, std::string_view value) {
    return json(name, json_string(value));
  }
  /// Writes null if `value` is nullopt.
  JsonObject& number(std::string_view name, std::optional<std::int64_t> value) {
    return json(name, value ? std::to_string(*value) : "null");
  }
  JsonObject& flag(std::string_view name, bool value) {
    return json(name, value ? "true" : "false");
  }
  /// `value` must be serialized JSON.
  JsonObject& json(std::string_view name, std::string_view value);

  std::string done() const { return "{" + members_ + "}"; }

 private:
  std::string members_;
};

/// Joins `elements`, each of which must be serialized JSON, into a JSON array.
std::string json_array(const std::vector<std::string>& elements);
/// The array of `to_json(item)`, which returns serialized JSON, for each of the `items`.
template <class Item, class ToJson>
std::string json_array(const std::vector<Item>& items, const ToJson& to_json) {
  std::vector<std::string> elements(items.size());
  for (std::size_t i = 0; i < items.size(); ++i) elements[i] = to_json(items[i]);
  return json_array(elements);
}

}  // namespace redlock
