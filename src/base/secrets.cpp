#include "base/secrets.h"

#include <algorithm>
#include <cstddef>
#include <optional>

#include "base/text.h"

namespace redlock {
namespace {

/// Each function of this type returns a secret if `text`, which is not empty, starts with the
/// characters that introduce one.
using Matcher = std::optional<std::string_view>(std::string_view text);

constexpr std::string_view kPasswordKey = "password=";

bool has_any_of(std::string_view text, std::string_view characters) {
  return text.find_first_of(characters) != std::string_view::npos;
}

bool starts_with_password_key(std::string_view text) {
  return ascii_lower(text.substr(0, kPasswordKey.size())) == kPasswordKey;
}

/// Whether `authority` is a valid HOST[:PORT], or a list that ends with one.
bool is_host_and_port(std::string_view authority) {
  const std::size_t colon = authority.rfind(':');
  if (colon == std::string_view::npos || authority.ends_with(']')) return true;
  return colon > 0 && parse_integer<unsigned short>(authority.substr(colon + 1));
}

/// Matches "://USER:PASSWORD@".
std::optional<std::string_view> match_user_info(std::string_view text) {
  if (!text.starts_with("://")) return std::nullopt;
  text.remove_prefix(3);
  std::string_view authority = text.substr(0, text.find_first_of("/ "));

  // A '/' in a password makes the URL invalid, but it is common in base64.
  const std::string_view url = text.substr(0, text.find_first_of(" \t\n"));
  if (authority.find('@') == std::string_view::npos &&
      !is_host_and_port(url.substr(0, url.find('/'))))
    authority = url;

  const std::size_t colon = authority.find(':');
  const std::size_t at = authority.rfind('@');
  if (at == std::string_view::npos || colon > at) return std::nullopt;
  // In docker://IMAGE:TAG@sha256:DIGEST, the tag is not a password.
  if (authority.substr(at).starts_with("@sha256:")) return std::nullopt;
  return authority.substr(colon + 1, at - colon - 1);
}

/// Matches "://USER:PASSWORD@" and "[?&,]password=".
std::optional<std::string_view> match_url_password(std::string_view text) {
  const char delimiter = text.front();
  if (delimiter != '?' && delimiter != '&' && delimiter != ',') return match_user_info(text);

  if (!starts_with_password_key(text.substr(1))) return std::nullopt;
  text.remove_prefix(1 + kPasswordKey.size());
  return take_field(text, delimiter == ',' ? ", \t\n" : "& \t\n");
}

/// Matches "password=" in any syntax, such as that of a query, of libpq or of the shell.
std::optional<std::string_view> match_password_value(std::string_view text) {
  const bool is_in_query = text.front() == '?' || text.front() == '&';
  if (is_in_query) text.remove_prefix(1);
  if (!starts_with_password_key(text)) return std::nullopt;
  text.remove_prefix(kPasswordKey.size());

  const bool is_quoted = text.starts_with('\'') || text.starts_with('"');
  const std::size_t quoted_size = is_quoted ? text.find(text.front(), 1) + 1 : 0;  // npos + 1 is 0
  const std::string_view word =
      text.substr(0, text.find_first_of(is_in_query ? "& \t\n" : " \t\n", quoted_size));

  // Keep the punctuation of a message that quotes the value.
  return word.substr(0, std::max(quoted_size, word.find_last_not_of("':;,") + 1));
}

/// Matches a PEM block, which may be truncated.
std::optional<std::string_view> match_pem_block(std::string_view text) {
  constexpr std::string_view kDashes = "-----";
  if (!text.starts_with("-----BEGIN")) return std::nullopt;

  const std::size_t footer = text.find("-----END");
  if (footer == std::string_view::npos) return text;
  const std::size_t end = text.find(kDashes, footer + kDashes.size());
  return end == std::string_view::npos ? text : text.substr(0, end + kDashes.size());
}

std::optional<std::string_view> match_secret(std::string_view text) {
  for (Matcher* const match : {match_user_info, match_password_value, match_pem_block}) {
    const std::optional<std::string_view> secret = match(text);
    if (secret && !secret->empty() && secret != "PASSWORD") return secret;
  }
  return std::nullopt;
}

std::vector<std::string_view> find_all(std::string_view text, Matcher* match) {
  std::vector<std::string_view> secrets;
  while (!text.empty()) {
    const std::optional<std::string_view> secret = match(text);
    if (secret) {
      secrets.push_back(*secret);
      text = {secret->end(), text.end()};
    } else {
      text.remove_prefix(1);
    }
  }
  return secrets;
}

/// Whether `text` seems to be base64 or hexadecimal: it has a long word with a digit, and is
/// neither an absolute path nor a name with an extension.
bool resembles_encoded_key(std::string_view text) {
  if (text.starts_with('/') || has_any_of(text, ".")) return false;

  constexpr std::size_t kMinWordSize = 20;
  return std::ranges::any_of(split_words(text, "/-_ "), [](std::string_view word) {
    return word.size() >= kMinWordSize && std::ranges::any_of(word, is_digit);
  });
}

}  // namespace

std::vector<std::string_view> find_url_passwords(std::string_view text) {
  return find_all(text, match_url_password);
}

std::string mask_secrets(std::string_view text) {
  std::string masked;
  for (const std::string_view secret : find_all(text, match_secret)) {
    masked.append(text.begin(), secret.begin()).append("***");
    text = {secret.end(), text.end()};
  }
  return masked.append(text);
}

bool has_secret(std::string_view text) {
  return !find_all(text, match_secret).empty();
}

bool resembles_file_content(std::string_view value) {
  const bool has_several_lines = split_words(value, "\r\n").size() > 1;
  const bool is_setting = has_any_of(value, "=") && has_any_of(value, " ");
  const bool is_json = value.starts_with('{');
  return has_several_lines || is_setting || is_json || has_secret(value) ||
         resembles_encoded_key(value);
}

bool resembles_path(std::string_view value) {
  if (resembles_file_content(value)) return false;
  if (in_comma_list(value.substr(0, value.find('/')), ",.,..,~")) return true;
  if (has_any_of(value, "/") && has_any_of(value, ".")) return true;

  // A generated password has digits or upper case.
  const bool is_lower_case = ascii_lower(value) == value;
  return is_lower_case && (has_any_of(value, "/.") || std::ranges::none_of(value, is_digit));
}

}  // namespace redlock
