// Fuzzes the names of keys. The input is PREFIX|NAME.
#include "store/keys.h"

#include <vector>

#include "base/text.h"
#include "fuzz/fuzz.h"

namespace redlock::fuzz {
namespace {

std::vector<std::string> auxiliary_keys(const LockKey& key) {
  return {store::fence_key(key),      store::waiters_key(key),
          store::history_key(key),    store::history_key(key, store::HistoryKey::tagged),
          store::occurrence_key(key), store::archive_key(key, std::uint32_t{57}),
          store::pause_key(key)};
}

/// The part of `key` that determines its hash slot in Redis Cluster.
std::string_view hashed_part(std::string_view key) {
  const std::size_t open = key.find('{');
  const std::size_t close = key.find('}', open);
  const bool has_tag = close != std::string_view::npos && close > open + 1;
  return has_tag ? key.substr(open + 1, close - open - 1) : key;
}

/// Another job can only share the auxiliary key `shared` if its own key is a beginning of that,
/// with or without the first brace. So this tries every such name.
void check_no_other_job_has(const std::string& shared, std::string_view prefix,
                            const LockKey& key) {
  for (const std::size_t begin : {0U, 1U}) {
    for (std::size_t size = prefix.size() + 1; begin + size <= shared.size(); ++size) {
      const std::string other = shared.substr(begin, size);
      // KEY and {KEY} are the documented exception; see store::allows_twin_keys().
      const bool is_twin = other == "{" + key.get() + "}" || key.get() == "{" + other + "}";
      if (!other.starts_with(prefix) || other == key.get() || is_twin) continue;
      const Result<LockKey> accepted =
          store::make_lock_key(prefix, LockName(other.substr(prefix.size())));
      if (accepted) RR_ASSERT(!std::ranges::contains(auxiliary_keys(accepted.value()), shared));
    }
  }
}

}  // namespace

void fuzz_keys(std::string_view text) {
  constexpr std::size_t kMaxBytes = 40;  // the time grows with the square of the length
  if (text.size() > kMaxBytes) return;
  const std::string_view prefix = take_field(text, kSeparator);
  const Result<LockKey> key = store::make_lock_key(prefix, LockName(std::string(text)));
  if (text.empty() || !key) return;
  for (const std::string& auxiliary : auxiliary_keys(key.value())) {
    RR_ASSERT(!store::make_lock_key("", LockName(auxiliary)));
    check_no_other_job_has(auxiliary, prefix, key.value());
    if (store::fits_cluster(key.value()))
      RR_ASSERT(hashed_part(auxiliary) == hashed_part(key.value().get()));
  }
}

}  // namespace redlock::fuzz
