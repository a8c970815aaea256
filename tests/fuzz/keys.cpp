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

}  // namespace

void fuzz_keys(std::string_view text) {
  const std::string_view prefix = take_field(text, kSeparator);
  const Result<LockKey> key = store::make_lock_key(prefix, LockName(std::string(text)));
  if (text.empty() || !key) return;
  for (const std::string& auxiliary : auxiliary_keys(key.value())) {
    RR_ASSERT(!store::make_lock_key("", LockName(auxiliary)));
    if (store::fits_cluster(key.value()))
      RR_ASSERT(hashed_part(auxiliary) == hashed_part(key.value().get()));
  }
}

}  // namespace redlock::fuzz
