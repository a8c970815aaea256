#include "redis/url_password.h"

#include <optional>

#include "base/text.h"

namespace redlock::redis {
namespace {

/// The password introduced by the delimiter at the start of `text`, which must not be empty.
std::optional<std::string_view> password_after_delimiter(std::string_view text) {
  if (text.starts_with("://")) {
    text.remove_prefix(3);
    const std::string_view authority = take_field(text, "/ ");
    const std::size_t colon = authority.find(':');
    const std::size_t at = authority.rfind('@');
    if (at == std::string_view::npos || colon > at) return std::nullopt;
    return authority.substr(colon + 1, at - colon - 1);
  }
  constexpr std::string_view kParameter = "password=";
  const char delimiter = text.front();
  if (delimiter != '?' && delimiter != '&' && delimiter != ',') return std::nullopt;
  if (ascii_lower(text.substr(1, kParameter.size())) != kParameter) return std::nullopt;
  text.remove_prefix(1 + kParameter.size());
  return take_field(text, delimiter == ',' ? ", \t\n" : "& \t\n");
}

}  // namespace

std::vector<std::string_view> find_url_passwords(std::string_view text) {
  std::vector<std::string_view> passwords;
  while (!text.empty()) {
    const std::optional<std::string_view> password = password_after_delimiter(text);
    if (password) passwords.push_back(*password);
    text = {password ? password->end() : text.begin() + 1, text.end()};
  }
  return passwords;
}

std::string redact_url_passwords(std::string_view text) {
  std::string redacted;
  for (const std::string_view password : find_url_passwords(text)) {
    redacted.append(text.begin(), password.begin()).append("***");
    text = {password.end(), text.end()};
  }
  return redacted.append(text);
}

}  // namespace redlock::redis
