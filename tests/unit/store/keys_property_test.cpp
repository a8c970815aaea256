// Different names have different keys. The names are generated from the parts of keys.
#include <doctest/doctest.h>

#include <map>
#include <set>
#include <string>
#include <vector>

#include "store/keys.h"

namespace redlock::store::key_property {
namespace {

const std::vector<std::string> kPrefixes{"", "lock:", "{", "{a}", "{a}:", "}", "a"};

/// The keys that identify a job in a listing.
std::vector<std::string> listed_keys(const LockKey& key) {
  return {fence_key(key),      history_key(key),      history_key(key, HistoryKey::tagged),
          occurrence_key(key), archive_key(key, 57U), pause_key(key)};
}

std::set<std::string> generated_names(const std::string& prefix) {
  const std::vector<std::string> parts{
      "a", "{", "}", "{a}", "#1", ":fence", ":waiters", ":once{a}", ":history{}", ":archive/57"};
  std::set<std::string> names{""};
  for (int length = 0; length < 3; ++length) {
    for (const std::string& name : std::set(names)) {
      for (const std::string& part : parts) names.insert(name + part);
    }
  }
  // A name is most likely to collide with another job if it spells the start of one of its keys.
  for (const char* name : {"a", "a#1", "{a}", "a{a}a", "a}", "{}"}) {
    for (const std::string& key : listed_keys(LockKey(prefix + name))) {
      for (std::string start : {key, key.substr(1)}) {
        for (; start.size() > prefix.size() && start.starts_with(prefix); start.pop_back())
          names.insert(start.substr(prefix.size()));
      }
    }
  }
  names.erase("");
  // Without its outer braces, this name is refused.
  names.insert("{{}:fence}");
  return names;
}

/// The same for KEY and {KEY}, which cannot be separated.
std::string identity_of(const LockKey& key) {
  return fence_key(key);
}

TEST_CASE("accepted names share no key, and each key leads back to its job") {
  for (const std::string& prefix : kPrefixes) {
    CAPTURE(prefix);
    const std::set<std::string> names = generated_names(prefix);
    std::map<std::string, LockKey> owners;
    const auto claim = [&](const std::string& key, const LockKey& lock) {
      const LockKey& owner = owners.try_emplace(key, lock).first->second;
      if (owner == lock) return;
      const bool is_twin = allows_twin_keys(prefix) && identity_of(owner) == identity_of(lock);
      if (!is_twin) FAIL(owner.get(), " and ", lock.get(), " share ", key);
    };
    for (const std::string& name : names) {
      const Result<LockKey> made = make_lock_key(prefix, LockName(name));
      if (!made) continue;
      const LockKey& lock = made.value();
      claim(lock.get(), lock);
      claim(waiters_key(lock), lock);
      for (const std::string& key : listed_keys(lock)) {
        claim(key, lock);
        const std::optional<LockKey> found = lock_of_auxiliary_key(key, prefix);
        if (!found || identity_of(*found) != identity_of(lock) || !name_of(found->get(), prefix))
          FAIL(key, " does not lead to ", lock.get());
      }
      // A slot belongs to the name NAME#1.
      for (const bool in_cluster : {false, true}) {
        if (in_cluster && !fits_cluster(lock)) continue;
        const LockKey slot = slot_key(lock, 1, in_cluster);
        claim(slot.get(), slot);
        claim(fence_key(slot), slot);
        const LockKey job = split_slot(slot).value().first;
        if (identity_of(job) != identity_of(lock)) FAIL(slot.get(), " is a slot of ", job.get());
      }
    }
    CHECK(owners.size() > names.size());
  }
}

TEST_CASE("a name is refused only if it extends the name of another job") {
  const auto is_accepted = [](const char* prefix, const char* name) {
    return make_lock_key(prefix, LockName(name)).has_value();
  };
  CHECK(!is_accepted("lock:", "{t}:archive/57"));
  CHECK(!is_accepted("lock:", "{t}:pause{t}"));
  CHECK(!is_accepted("lock:", "job}:once{lock:job"));
  CHECK(!is_accepted("{app}:", "db:archive/0"));
  CHECK(is_accepted("", "{q}"));
  CHECK(is_accepted("lock:", "db:archive/57"));
  CHECK(is_accepted("lock:", "db:once{t}"));
  for (const char* name : {"job", "{db}", "archive/57", "pause{app}", "db:once", "db:history",
                           "db:archive", "db:archive/128", "db:archive/07", "db:archive/5/a"}) {
    CAPTURE(std::string(name));
    CHECK(is_accepted("{app}:", name));
  }
}

TEST_CASE("the braces of a prefix and of a name are not mistaken for an added pair") {
  const LockKey lock("{app}:{db}");
  CHECK(lock_of_auxiliary_key(history_key(lock), "{app}:") == lock);
  CHECK(split_slot(slot_key(lock, 2, true)).value().first == lock);
}

}  // namespace
}  // namespace redlock::store::key_property
