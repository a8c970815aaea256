#include "store/forget.h"

#include "store/formats.h"
#include "store/scripts.h"

namespace redlock::store {

redis::Command forget_record_command(const LockKey& key) {
  return scripts::call(scripts::kForgetOccurrences, {key.get(), occurrence_key(key)});
}

redis::Command forget_archive_command(const LockKey& key, std::uint32_t number) {
  return scripts::call(scripts::kForgetArchive, {archive_key(key, number)});
}

redis::Command forget_history_command(const LockKey& key, HistoryKey which, std::uint64_t fence) {
  return scripts::call(scripts::kForgetHistory, {history_key(key, which)}, {std::to_string(fence)});
}

std::string starts_key(const LockKey& key, std::string_view id, StartsKey which) {
  return which == StartsKey::record ? occurrence_key(key) : archive_key(key, id);
}

redis::Command cancel_starts_command(const LockKey& key, std::string_view id, StartsKey which,
                                     const core::Starts& starts) {
  std::string text;
  for (core::Start start : starts) {
    start.state = core::Start::State::cancelled;
    if (which == StartsKey::archive) start.token = without_note(start.token);
    text += '\t' + format_start(start);
  }

  return scripts::call(scripts::kCancelStarts, {starts_key(key, id, which)},
                       {encode_occurrence(id), text});
}

}  // namespace redlock::store
