#include "redis/lock_text.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstddef>

#include "base/assert.h"
#include "base/printable.h"
#include "base/text.h"

namespace redlock::redis {
namespace {

constexpr std::string_view kFenceSuffix = ":fence";
constexpr std::string_view kWaitersSuffix = ":waiters";
/// The keys of histories, occurrence records and pauses end in "}:fence", so that older versions do
/// not list them as locks, and ACL patterns for the fencing counters cover them.
constexpr std::string_view kOccurrenceOpen = ":once{";
constexpr std::string_view kArchiveMark = ":archive/";
constexpr std::string_view kPauseOpen = ":pause{";
constexpr std::string_view kHistoryOpen = ":history{";
constexpr std::string_view kBracedSuffix = "}:fence";
constexpr std::size_t kRunIdDigits = 32;
constexpr std::string_view kNoteOpen = " [";
/// With these limits a token stays below the 512 bytes at which all versions truncate it.
constexpr std::size_t kMaxUserBytes = 64;
constexpr std::size_t kMaxNoteBytes = 256;

/// A Redis Cluster hash tag is the non-empty text between the first '{' and the next '}'.
bool has_hash_tag(std::string_view key) {
  const std::size_t open = key.find('{');
  if (open == std::string_view::npos) return false;
  const std::size_t close = key.find('}', open);
  return close != std::string_view::npos && close > open + 1;
}

/// Removes the enclosing braces from `stem` if they were added as a hash tag.
std::string_view without_braces(std::string_view stem) {
  if (stem.size() < 3 || !stem.starts_with('{') || !stem.ends_with('}')) return stem;
  const std::string_view inner = stem.substr(1, stem.size() - 2);
  return has_hash_tag(inner) ? stem : inner;
}

/// The second condition covers lock keys that start with '}', whose added braces form no hash tag.
bool looks_auxiliary(std::string_view key, std::string_view suffix) {
  if (!key.ends_with(suffix)) return false;
  const std::string_view stem = key.substr(0, key.size() - suffix.size());
  return has_hash_tag(key) || (stem.starts_with('{') && stem.ends_with('}'));
}

/// Shares the hash slot of `key` if fits_cluster(key).
std::string auxiliary_key(const LockKey& key, std::string_view suffix) {
  const std::string stem = has_hash_tag(key.get()) ? key.get() : "{" + key.get() + "}";
  return stem + std::string(suffix);
}

/// The text between the last braces of `stem`, which must contain a pair.
std::string_view last_hash_tag(std::string_view stem) {
  const std::string_view head = stem.substr(0, stem.rfind('}'));
  return head.substr(head.rfind('{') + 1);
}

/// An auxiliary key whose first and last hash tags are equal.
std::string tagged_key(const LockKey& key, std::string_view open) {
  return auxiliary_key(key, open)
      .append(last_hash_tag(auxiliary_key(key, "")))
      .append(kBracedSuffix);
}

bool is_digit(char c) {
  return c >= '0' && c <= '9';
}
bool is_hex_digit(char c) {
  return is_digit(c) || (c >= 'a' && c <= 'f');
}

/// Removes the trailing ":NUMBER" from `text` and returns the number.
std::optional<std::int64_t> take_last_number(std::string_view& text) {
  const std::size_t colon = text.rfind(':');
  if (colon == std::string_view::npos) return std::nullopt;
  const auto number = parse_integer<std::int64_t>(text.substr(colon + 1));
  text = text.substr(0, colon);
  return number && *number >= 0 ? number : std::nullopt;
}

}  // namespace

Result<LockKey> make_lock_key(std::string_view prefix, const LockName& name) {
  std::string key = std::string(prefix) + name.get();
  for (const std::string_view suffix : {kFenceSuffix, kWaitersSuffix}) {
    if (!looks_auxiliary(key, suffix)) continue;
    return Error{
        fmt::format("the key '{}' could collide with an auxiliary key of another lock; a name with "
                    "{{...}} must not end in {}",
                    printable(key), suffix)};
  }
  return LockKey(std::move(key));
}

bool fits_cluster(const LockKey& key) {
  return has_hash_tag(key.get()) || key.get().find('}') == std::string::npos;
}

LockKey key_in_cluster(const LockKey& key) {
  const std::string& text = key.get();
  const std::size_t mark = text.rfind('#');
  const bool is_slot =
      mark != std::string::npos && mark > 0 && mark + 1 < text.size() &&
      std::all_of(text.begin() + static_cast<std::ptrdiff_t>(mark) + 1, text.end(), is_digit);
  if (!is_slot || !fits_cluster(key) || has_hash_tag(text)) return key;
  return LockKey("{" + text.substr(0, mark) + "}" + text.substr(mark));
}

std::optional<std::string> name_of(std::string_view key, std::string_view prefix) {
  std::string text(key);
  const std::size_t close = text.rfind("}#");
  if (text.starts_with("{" + std::string(prefix)) && close != std::string::npos) {
    text = text.substr(1, close - 1) + text.substr(close + 1);
    // A lock of that name has another key, so the braces are part of the name.
    if (key_in_cluster(LockKey(text)).get() != key) text = key;
  }
  if (!text.starts_with(prefix)) return std::nullopt;
  std::string name = text.substr(prefix.size());
  if (name.empty() || !make_lock_key(prefix, LockName(name)).ok()) return std::nullopt;
  return name;
}

LockKey slot_key(const LockKey& key, std::uint32_t slot, bool same_hash_slot) {
  const bool tag = same_hash_slot && !has_hash_tag(key.get());
  const std::string stem = tag ? "{" + key.get() + "}" : key.get();
  return LockKey(stem + "#" + std::to_string(slot));
}

std::optional<std::pair<LockKey, std::uint32_t>> split_slot(const LockKey& key) {
  const std::string_view text = key.get();
  const std::size_t mark = text.rfind('#');
  if (mark == std::string_view::npos || mark == 0) return std::nullopt;
  const auto slot = parse_integer<std::uint32_t>(text.substr(mark + 1));
  if (!slot || *slot == 0) return std::nullopt;
  return std::pair(LockKey(std::string(without_braces(text.substr(0, mark)))), *slot);
}

std::vector<LockKey> slot_keys(const LockKey& key, std::uint32_t count, bool same_hash_slot) {
  if (count == 1) return {key};
  std::vector<LockKey> keys;
  for (std::uint32_t slot = 1; slot <= count; ++slot)
    keys.push_back(slot_key(key, slot, same_hash_slot));
  return keys;
}

std::string fence_key(const LockKey& key) {
  return auxiliary_key(key, kFenceSuffix);
}

std::string waiters_key(const LockKey& key) {
  return auxiliary_key(key, kWaitersSuffix);
}

std::string history_key(const LockKey& key, HistoryKey which) {
  RR_ASSERT(which != HistoryKey::none);
  if (which == HistoryKey::tagged) return tagged_key(key, kHistoryOpen);
  return auxiliary_key(key, kHistoryOpen).append(kBracedSuffix);
}

std::string occurrence_key(const LockKey& key) {
  return tagged_key(key, kOccurrenceOpen);
}

std::string archive_key(const LockKey& key, std::uint32_t number) {
  return tagged_key(key, fmt::format("{}{}{}", kArchiveMark, number, kOccurrenceOpen));
}

std::string archive_key(const LockKey& key, std::string_view id) {
  return archive_key(key, static_cast<std::uint32_t>(stable_hash(id) % kArchives));
}

/// FNV-1a. Its low bits depend only on the low bits of each byte, so the high bits are mixed in.
std::uint64_t stable_hash(std::string_view text) {
  constexpr std::uint64_t kOffsetBasis = 0xcbf29ce484222325;
  constexpr std::uint64_t kPrime = 0x100000001b3;
  constexpr std::uint64_t kGoldenRatio = 0x9e3779b97f4a7c15;
  std::uint64_t hash = kOffsetBasis;
  for (const char c : text) hash = (hash ^ static_cast<unsigned char>(c)) * kPrime;
  hash = (hash ^ (hash >> 32U)) * kGoldenRatio;
  return hash ^ (hash >> 32U);
}

std::string pause_key(const LockKey& key) {
  return tagged_key(key, kPauseOpen);
}

std::optional<LockKey> lock_of_auxiliary_key(std::string_view key) {
  if (!key.ends_with(kFenceSuffix)) return std::nullopt;
  LockKey lock{std::string(without_braces(key.substr(0, key.rfind(kHistoryOpen))))};
  if (key == history_key(lock) || key == history_key(lock, HistoryKey::tagged)) return lock;
  for (const std::string_view open : {kOccurrenceOpen, kPauseOpen}) {
    lock = LockKey(std::string(without_braces(key.substr(0, key.rfind(open)))));
    if (key != tagged_key(lock, open)) continue;
    // An archive always comes with a record, which identifies the lock.
    const std::size_t mark = lock.get().rfind(kArchiveMark);
    const bool is_archive =
        open == kOccurrenceOpen && mark != std::string::npos &&
        parse_integer<std::uint32_t>(lock.get().substr(mark + kArchiveMark.size()));
    return is_archive ? std::nullopt : std::optional(lock);
  }
  lock = LockKey(std::string(without_braces(key.substr(0, key.size() - kFenceSuffix.size()))));
  return key == fence_key(lock) ? std::optional(lock) : std::nullopt;
}

std::string notification_channel(const LockKey& key) {
  return auxiliary_key(key, ":wake:");
}

std::string escape_pattern(std::string_view text) {
  std::string pattern;
  for (const char c : text) {
    if (std::string_view("*?[]\\^").find(c) != std::string_view::npos) pattern += '\\';
    pattern += c;
  }
  return pattern;
}

std::string format_origin(const Holder& holder) {
  std::string text = holder.host;
  if (!holder.user.empty()) {
    text += fmt::format("{}{}: {}]", kNoteOpen, printable(holder.user, kMaxUserBytes),
                        printable(holder.note, kMaxNoteBytes));
  }
  return fmt::format("{}:{}:{}", text, holder.pid, holder.since);
}

Token make_token(std::string_view run_id, core::Attempt attempt, const Holder& holder) {
  return Token(fmt::format("{}.{}@{}", run_id, attempt.get(), format_origin(holder)));
}

std::string without_note(std::string token) {
  const std::size_t open = token.find(kNoteOpen);
  const std::size_t close = token.rfind(']');
  if (open < close && close != std::string::npos) token.erase(open, close + 1 - open);
  return token;
}

std::optional<Holder> parse_origin(std::string_view text) {
  const auto since = take_last_number(text);
  if (!since) return std::nullopt;
  const auto pid = take_last_number(text);
  if (!pid || *pid == 0) return std::nullopt;
  // Older versions store an empty host name as it is.
  if (text.empty()) text = "unknown";
  const std::size_t open = text.ends_with(']') ? text.find(kNoteOpen) : std::string_view::npos;
  Holder holder{printable(text.substr(0, open), 255), *pid, *since};
  if (open == std::string_view::npos) return holder;
  text.remove_suffix(1);
  text.remove_prefix(open + kNoteOpen.size());
  holder.user = printable(take_field(text, ":"), kMaxUserBytes);
  take_field(text, " ");
  holder.note = printable(text, kMaxNoteBytes);
  return holder;
}

std::optional<Holder> parse_holder(std::string_view token) {
  const bool finished = token.ends_with('+');
  if (finished) token.remove_suffix(1);
  const std::size_t at = token.find('@');
  if (at == std::string_view::npos || at < kRunIdDigits + 2) return std::nullopt;
  const std::string_view attempt = token.substr(kRunIdDigits + 1, at - kRunIdDigits - 1);
  const std::string_view run_id = token.substr(0, kRunIdDigits);
  if (!std::all_of(run_id.begin(), run_id.end(), is_hex_digit) || token[kRunIdDigits] != '.' ||
      !std::all_of(attempt.begin(), attempt.end(), is_digit)) {
    return std::nullopt;
  }
  std::optional<Holder> holder = parse_origin(token.substr(at + 1));
  if (holder) holder->finished = finished;
  return holder;
}

bool is_reservation(std::string_view token) {
  return token.size() == kRunIdDigits + 2 && token.ends_with(".0") &&
         std::all_of(token.begin(), token.end() - 2, is_hex_digit);
}

}  // namespace redlock::redis
