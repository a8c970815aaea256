#include "store/keys.h"

#include <fmt/format.h>

#include <cstddef>

#include "base/assert.h"
#include "base/printable.h"
#include "base/text.h"

namespace redlock::store {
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
  const bool is_numbered = mark != std::string::npos && mark > 0 && mark + 1 < text.size() &&
                           text.find_first_not_of("0123456789", mark + 1) == std::string::npos;
  if (!is_numbered || !fits_cluster(key) || has_hash_tag(text)) return key;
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
  const std::string suffix = "#" + std::to_string(slot);
  return LockKey(same_hash_slot ? auxiliary_key(key, suffix) : key.get() + suffix);
}

std::optional<std::pair<LockKey, std::uint32_t>> split_slot(const LockKey& key) {
  const std::string_view text = key.get();
  const std::size_t mark = text.rfind('#');
  if (mark == std::string_view::npos || mark == 0) return std::nullopt;
  const std::string_view digits = text.substr(mark + 1);
  const auto slot = parse_integer<std::uint32_t>(digits);
  if (!slot || digits.starts_with('0') || *slot > kMaxSlots) return std::nullopt;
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

}  // namespace redlock::store
