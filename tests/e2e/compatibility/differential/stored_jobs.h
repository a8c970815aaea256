// Lets the previous release produce the keys of a job, so that both versions can get a copy.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "e2e/compatibility/differential/scenario.h"
#include "e2e/compatibility/stored/states.h"

namespace redlock::test::differential {

struct StoredKey {
  stored::Key key;
  /// When the job has left the key, in milliseconds since the epoch.
  long long written_ms;

  void store_on(RedisServer& server) const { key.store_on(server, written_ms); }
};

class StoredJobs {
 public:
  std::vector<StoredKey> keys_of(const std::vector<Job>& jobs) {
    std::vector<StoredKey> keys;
    for (const Job& job : jobs) {
      const auto [entry, is_new] = produced_.try_emplace({job.past, job.days_ago});
      if (is_new) entry->second = produce(job);

      // Each past is produced once, under the name "job". The values do not contain the name.
      for (StoredKey copy : entry->second) {
        copy.key.name = replace_all(copy.key.name, "job", job.name);
        keys.push_back(copy);
      }
    }
    return keys;
  }

 private:
  std::vector<StoredKey> produce(const Job& job) {
    const std::int64_t age = job.days_ago * VirtualTime::kDay;
    stored::Site site(server_, server_.url(), program_of(Version::previous));
    site.schedule = daily_schedule();
    site.time.advance_to(std::time(nullptr) - age - VirtualTime::kStart);

    std::vector<StoredKey> keys;
    for (const stored::Key& key : stored::write_state(name_of(job.past), site).keys)
      keys.push_back({key, stored::real_time_ms() - age * 1000});
    return keys;
  }

  RedisServer server_;
  std::map<std::pair<Past, int>, std::vector<StoredKey>> produced_;
};

}  // namespace redlock::test::differential
