#include "base/secrets.h"

#include <algorithm>
#include <cstddef>
#include <optional>

#include "base/text.h"

namespace redlock {
namespace {

// Each match_ function returns a secret if `text`, which is not empty, starts with the characters
// that introduce one. They are called at every position, so that the total time is linear only if
// none of them reads far ahead without returning what it has read.

constexpr std::size_t kNone = std::string_view::npos;
constexpr std::string_view kSchemeEnd = "://";
constexpr std::string_view kPasswordKey = "password=";

bool has_any_of(std::string_view text, std::string_view characters) {
  return text.find_first_of(characters) != kNone;
}

bool starts_with_password_key(std::string_view text) {
  const auto is_same = [](char key, char c) { return ascii_lower(c) == key; };
  return std::ranges::equal(kPasswordKey, text.substr(0, kPasswordKey.size()), is_same);
}

/// Whether `authority` is a valid HOST[:PORT], or a list that ends with one.
bool is_host_and_port(std::string_view authority) {
  const std::size_t colon = authority.rfind(':');
  if (colon == kNone || authority.ends_with(']')) return true;
  return colon > 0 && parse_integer<unsigned short>(authority.substr(colon + 1));
}

/// Finds the last '@' of a word. It reads each word only once, however many URLs that contains.
class LastAtSign {
 public:
  /// The position in `text` of the last '@' before any white space, or kNone. Each `text` must be
  /// a suffix of the previous one.
  std::size_t find(std::string_view text) {
    if (word_end_ == nullptr || word_end_ <= text.data()) {
      const std::string_view word = text.substr(0, text.find_first_of(" \t\n"));
      word_end_ = word.data() + word.size();
      through_at_ = word.substr(0, word.rfind('@') + 1);  // kNone + 1 is 0
    }

    const std::ptrdiff_t size = through_at_.data() + through_at_.size() - text.data();
    return size > 0 ? static_cast<std::size_t>(size) - 1 : kNone;
  }

 private:
  const char* word_end_ = nullptr;
  std::string_view through_at_;
};

/// Matches "://USER:PASSWORD@".
std::optional<std::string_view> match_user_info(std::string_view text, LastAtSign& last_at) {
  if (!text.starts_with(kSchemeEnd)) return std::nullopt;
  text.remove_prefix(kSchemeEnd.size());

  std::string_view authority = text.substr(0, text.find('/'));
  authority = authority.substr(0, authority.find(' '));
  std::size_t at = authority.rfind('@');
  if (at == kNone) {
    // A '/' in a password makes the URL invalid, but it is common in base64.
    at = last_at.find(text);
    if (at == kNone || is_host_and_port(take_field(authority, "\t\n"))) return std::nullopt;
  }

  const std::size_t colon = text.substr(0, at).find(':');
  // In docker://IMAGE:TAG@sha256:DIGEST, the tag is not a password.
  if (colon == kNone || text.substr(at).starts_with("@sha256:")) return std::nullopt;
  return text.substr(colon + 1, at - colon - 1);
}

/// Whether `text` ends a string in compact JSON, and starts the next value.
bool starts_next_json_value(std::string_view text) {
  if (!has_any_of(text.substr(0, 1), "\"'")) return false;
  text.remove_prefix(std::min(text.find_first_not_of("]}", 1), text.size()));
  return text.starts_with(',') && has_any_of(text.substr(1, 1), "\"'[{");
}

/// Whether `text` starts with a separator, and then "KEY=" or another URL.
bool starts_next_field(std::string_view text) {
  if (!has_any_of(text.substr(0, 1), ",;&?|")) return false;
  text.remove_prefix(1);

  const auto is_in_key = [](char c) {
    return is_letter(c) || is_digit(c) || c == '_' || c == '-' || c == '.';
  };
  const std::string_view rest(std::ranges::find_if_not(text, is_in_key), text.end());
  return rest.size() < text.size() && (rest.starts_with('=') || rest.starts_with(kSchemeEnd));
}

/// Whether `text`, which starts with "://", is a URL in a list that evidently ends after its host
/// and port, so that its apparent `password` spans other elements. The rule is narrow, because a
/// real password can contain any of these characters.
bool ends_after_host(std::string_view text, std::string_view password) {
  text.remove_prefix(kSchemeEnd.size());
  const std::string_view host = text.substr(0, text.find_first_of(",;&?|\"'/@"));
  const std::string_view rest = text.substr(host.size());

  const std::size_t colon = host.find(':', host.starts_with('[') ? host.find(']') : 0);
  if (colon == kNone) return starts_next_json_value(rest);

  const bool has_port = colon > 0 && parse_integer<unsigned short>(host.substr(colon + 1)) >= 10;
  // Without a '/', text such as "://app:42,a=b@db" is a valid URL with a password.
  const bool has_next_field = has_any_of(password, "/") && starts_next_field(rest);
  return has_port && (has_next_field || starts_next_json_value(rest));
}

/// Matches "[?&,]password=".
std::optional<std::string_view> match_password_parameter(std::string_view text) {
  const char delimiter = text.front();
  if (delimiter != '?' && delimiter != '&' && delimiter != ',') return std::nullopt;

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
  const std::size_t quoted_size = is_quoted ? text.find(text.front(), 1) + 1 : 0;  // kNone + 1 is 0
  const std::string_view word =
      text.substr(0, text.find_first_of(is_in_query ? "& \t\n" : " \t\n", quoted_size));

  // Keep the punctuation of a message that quotes the value.
  return word.substr(0, std::max(quoted_size, word.find_last_not_of("':;,") + 1));
}

/// The letters, digits, dashes and underscores at the start of `text`.
std::string_view leading_word(std::string_view text) {
  const auto is_part = [](char c) { return is_letter(c) || is_digit(c) || c == '-' || c == '_'; };
  return {text.begin(), std::ranges::find_if_not(text, is_part)};
}

/// Whether `user`, a view into `text` that follows "://", is the container in a URL of Azure
/// Storage, such as abfss://CONTAINER@ACCOUNT/PATH. Its name can be as long as a token.
bool is_storage_container(std::string_view text, std::string_view user) {
  constexpr std::size_t kMaxNameSize = 63;
  const std::string_view before(text.data(), user.data() - kSchemeEnd.size());
  const auto is_in_scheme = [](char c) { return is_letter(c) || is_digit(c); };
  const auto start = std::find_if_not(before.rbegin(), before.rend(), is_in_scheme).base();

  return is_one_of(ascii_lower({start, before.end()}), {"abfs", "abfss", "wasb", "wasbs"}) &&
         user.size() <= kMaxNameSize &&
         user.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") == kNone;
}

/// Matches "://TOKEN@", if that is too long for a user name. `rest` is a suffix of `text`.
std::optional<std::string_view> match_token_as_user(std::string_view text, std::string_view rest) {
  constexpr std::size_t kMinTokenSize = 32;
  if (!rest.starts_with(kSchemeEnd)) return std::nullopt;
  rest.remove_prefix(kSchemeEnd.size());

  const std::string_view user = leading_word(rest);
  const bool is_long = user.size() >= kMinTokenSize && rest.substr(user.size()).starts_with('@');
  if (!is_long || is_storage_container(text, user)) return std::nullopt;
  return user;
}

/// Matches a query parameter such as "?token=" or "&access_token=".
std::optional<std::string_view> match_token_parameter(std::string_view text) {
  if (text.front() != '?' && text.front() != '&') return std::nullopt;
  const std::string_view name = leading_word(text.substr(1));
  text.remove_prefix(1 + name.size());
  if (!ascii_lower(name).ends_with("token") || !text.starts_with('=')) return std::nullopt;
  return text.substr(1, text.find_first_of("&' \t\n") - 1);
}

/// Matches a PEM block, which may be truncated.
std::optional<std::string_view> match_pem_block(std::string_view text) {
  constexpr std::string_view kDashes = "-----";
  if (!text.starts_with("-----BEGIN")) return std::nullopt;

  const std::size_t footer = text.find("-----END");
  if (footer == kNone) return text;
  const std::size_t end = text.find(kDashes, footer + kDashes.size());
  return end == kNone ? text : text.substr(0, end + kDashes.size());
}

template <class Match>
std::vector<std::string_view> find_all(std::string_view text, const Match& match) {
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

std::vector<std::string_view> find_secrets(std::string_view text) {
  LastAtSign last_at;
  return find_all(text, [&](std::string_view rest) -> std::optional<std::string_view> {
    std::optional<std::string_view> secret = match_user_info(rest, last_at);
    if (secret && ends_after_host(rest, *secret)) return std::nullopt;
    if (!secret) secret = match_password_value(rest);
    if (!secret) secret = match_token_as_user(text, rest);
    if (!secret) secret = match_token_parameter(rest);
    if (!secret) secret = match_pem_block(rest);

    if (secret == "" || secret == "PASSWORD") return std::nullopt;
    return secret;
  });
}

/// Whether `text` ends with a Redis or Valkey scheme that takes a host. Any text may precede the
/// scheme, such as "-r" or an escaped control character.
bool ends_with_host_scheme(std::string_view text) {
  constexpr std::string_view kNames[] = {"redis", "rediss", "valkey", "valkeys"};
  std::string lower = ascii_lower(text);
  if (lower.ends_with("+sentinel") || lower.ends_with("+cluster")) lower.resize(lower.rfind('+'));
  return std::ranges::any_of(kNames, [&](std::string_view name) { return lower.ends_with(name); });
}

/// Finds TEXT in each "redis://TEXT@", if it has no colon. redis-cli reads it as the password.
std::vector<std::string_view> find_user_info_without_colon(std::string_view text) {
  std::vector<std::string_view> found;
  for (std::size_t end = text.find(kSchemeEnd); end != kNone; end = text.find(kSchemeEnd)) {
    const bool has_host_scheme = ends_with_host_scheme(text.substr(0, end));
    text.remove_prefix(end + kSchemeEnd.size());
    if (!has_host_scheme) continue;

    // A '/' does not end the search, because it is common in base64. The colon of the next URL
    // does, which keeps the time linear.
    const std::size_t at = text.substr(0, text.find_first_of(": \t\n")).rfind('@');
    if (at == kNone) continue;

    const std::string_view user_info = text.substr(0, at);
    if (!user_info.empty() && user_info != "USER") found.push_back(user_info);
  }
  return found;
}

/// Replaces `parts`, which are views into `text` in order and without overlap, with "***".
std::string mask_parts(std::string_view text, const std::vector<std::string_view>& parts) {
  std::string masked;
  for (const std::string_view part : parts) {
    masked.append(text.begin(), part.begin()).append("***");
    text = {part.end(), text.end()};
  }
  return masked.append(text);
}

}  // namespace

std::vector<std::string_view> find_url_passwords(std::string_view text) {
  LastAtSign last_at;
  return find_all(text, [&last_at](std::string_view rest) {
    return rest.front() == ':' ? match_user_info(rest, last_at) : match_password_parameter(rest);
  });
}

std::string mask_secrets(std::string_view text) {
  // The order matters. In "redis://host?password=a@b", masking up to the '@' first would remove
  // "password=", and leave the end of the password visible.
  const std::string masked = mask_parts(text, find_secrets(text));
  return mask_parts(masked, find_user_info_without_colon(masked));
}

bool has_secret(std::string_view text) {
  return !find_secrets(text).empty();
}

}  // namespace redlock
