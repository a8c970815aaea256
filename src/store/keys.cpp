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

/// The suffix that gives `key` the form of an auxiliary key; empty if it has none.
std::string_view auxiliary_suffix(std::string_view key) {
  for (const std::string_view suffix : {kFenceSuffix, kWaitersSuffix}) {
    if (!key.ends_with(suffix)) continue;
    const std::string_view stem = key.substr(0, key.size() - suffix.size());
    // Also match enclosing braces without a hash tag, as in `{}x}:fence`, the counter of `}x`.
    if (has_hash_tag(key) || (stem.starts_with('{') && stem.ends_with('}'))) return suffix;
  }
  return {};
}

/// Appends `suffix` to the stem of `key`, which is `key` itself if it has a hash tag, otherwise
/// {KEY}. The result therefore shares the hash slot of `key` if fits_cluster(key).
std::string auxiliary_key(const LockKey& key, std::string_view suffix) {
  const std::string stem = has_hash_tag(key.get()) ? key.get() : "{" + key.get() + "}";
  return stem + std::string(suffix);
}

/// The text between the last braces of `stem`, which must contain a pair.
std::string_view last_hash_tag(std::string_view stem) {
  const std::string_view head = stem.substr(0, stem.rfind('}'));
  return head.substr(head.rfind('{') + 1);
}

/// Builds a key such as {KEY}:pause{KEY}:fence, whose first and last hash tags are equal.
std::string tagged_key(const LockKey& key, std::string_view open) {
  return auxiliary_key(key, open)
      .append(last_hash_tag(auxiliary_key(key, "")))
      .append(kBracedSuffix);
}

/// Returns the lock name for `key` like name_of(), even if make_lock_key() would reject that name.
std::optional<std::string> unchecked_name_of(std::string_view key, std::string_view prefix) {
  std::string text(key);
  if (key.starts_with('{') && key.substr(1).starts_with(prefix) && key.contains("}#")) {
    const std::size_t close = text.rfind("}#");
    text = text.substr(1, close - 1) + text.substr(close + 1);
    // Keep the braces as part of the name, unless key_in_cluster() would have added them.
    if (key_in_cluster(LockKey(text)).get() != key) text = key;
  }

  if (!text.starts_with(prefix) || text == prefix) return std::nullopt;
  text.erase(0, prefix.size());
  return text;
}

/// The lock under `prefix` whose auxiliary keys start with `stem`.
std::optional<LockKey> lock_of_stem(std::string_view stem, std::string_view prefix) {
  for (const std::string_view text : {without_braces(stem), stem}) {
    // A key is its own stem only if it has a hash tag.
    if (text == stem && !has_hash_tag(stem)) continue;
    if (auxiliary_suffix(text).empty() && unchecked_name_of(text, prefix))
      return LockKey(std::string(text));
  }
  return std::nullopt;
}

/// Removes a final ":once{TAG}", ":pause{TAG}" or ":history{TAG}".
std::string_view without_tagged_part(std::string_view text) {
  const std::string_view head = text.substr(0, text.rfind('{') + 1);
  for (const std::string_view open : {kOccurrenceOpen, kPauseOpen, kHistoryOpen}) {
    if (head.ends_with(open) && text.ends_with('}'))
      return head.substr(0, head.size() - open.size());
  }
  return text;
}

/// Removes a final ":archive/N", if N is the number of an archive.
std::string_view without_archive_part(std::string_view text) {
  const std::size_t mark = text.rfind(kArchiveMark);
  if (mark == std::string_view::npos) return text;
  const std::string_view digits = text.substr(mark + kArchiveMark.size());
  const std::uint32_t number = parse_integer<std::uint32_t>(digits).value_or(kArchives);
  const bool is_archive = number < kArchives && digits == std::to_string(number);
  return is_archive ? text.substr(0, mark) : text;
}

/// The lock under `prefix` for a `text` such as `{KEY}:pause{KEY}` or `{KEY}:archive/7`.
std::optional<LockKey> lock_of_extended_stem(std::string_view text, std::string_view prefix) {
  const std::string_view untagged = without_tagged_part(text);
  for (const std::string_view stem : {without_archive_part(untagged), untagged}) {
    if (stem == text) continue;
    if (std::optional<LockKey> lock = lock_of_stem(stem, prefix)) return lock;
  }
  return std::nullopt;
}

}  // namespace

Result<LockKey> make_lock_key(std::string_view prefix, const LockName& name) {
  LockKey key(std::string(prefix) + name.get());
  if (const std::string_view suffix = auxiliary_suffix(key.get()); !suffix.empty()) {
    return Error{
        fmt::format("the key '{}' could collide with an auxiliary key of another lock; a name with "
                    "{{...}} must not end in {}",
                    printable(key.get()), suffix)};
  }

  if (const std::optional<LockKey> other = lock_of_extended_stem(auxiliary_key(key, ""), prefix)) {
    return Error{
        fmt::format("the auxiliary keys of '{}' could collide with those of the lock '{}'; "
                    "change the end of NAME",
                    printable(key.get()), printable(other->get()))};
  }
  return key;
}

bool allows_twin_keys(std::string_view prefix) {
  return prefix.find_first_not_of('{') == std::string_view::npos;
}

bool fits_cluster(const LockKey& key) {
  return has_hash_tag(key.get()) || !key.get().contains('}');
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
  std::optional<std::string> name = unchecked_name_of(key, prefix);
  if (name && !make_lock_key(prefix, LockName(*name))) name.reset();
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

  // Removes the braces of {KEY}#N only if KEY fits a cluster, because only a cluster adds them.
  const std::string_view stem = text.substr(0, mark);
  const LockKey inner{std::string(without_braces(stem))};
  return std::pair(fits_cluster(inner) ? inner : LockKey(std::string(stem)), *slot);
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

/// Computes FNV-1a, then mixes its high bits into the low ones, which alone are poorly distributed.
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

std::optional<LockKey> lock_of_auxiliary_key(std::string_view key, std::string_view prefix) {
  if (!key.ends_with(kFenceSuffix)) return std::nullopt;
  key.remove_suffix(kFenceSuffix.size());
  const std::optional<LockKey> lock = lock_of_extended_stem(key, prefix);
  return lock ? lock : lock_of_stem(key, prefix);
}

std::string notification_channel(const LockKey& key) {
  return auxiliary_key(key, ":wake:");
}

std::string escape_pattern(std::string_view text) {
  return backslash_escaped(text, "*?[]\\^");
}

bool needs_cli_quotes(char c) {
  return c <= ' ' || c > '~' || c == '"' || c == '\'';
}

std::string acl_pattern(std::string_view text) {
  std::string pattern = escape_pattern(text);
  std::ranges::replace_if(pattern, needs_cli_quotes, '?');
  return pattern;
}

std::string acl_rules(const LockKey& key, const std::vector<LockKey>& slots) {
  std::string rules =
      "~" + acl_pattern(key.get()) + " ~" + acl_pattern(auxiliary_key(key, ":")) + "*";
  if (slots.size() <= 1) return rules;

  // The first slot ends in "#1". Its counter starts with a brace, unless the slot has a hash tag.
  const std::string& first = slots.front().get();
  const std::string any_slot = acl_pattern(first.substr(0, first.size() - 1)) + "*";
  return rules + " ~" + any_slot + (has_hash_tag(first) ? "" : " ~{" + any_slot);
}

}  // namespace redlock::store
