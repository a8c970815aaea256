#include "store/probes.h"

#include "store/scripts.h"

namespace redlock::store {

redis::Command check_commands_command(const std::vector<std::string>& keys,
                                      const std::string& channel) {
  return scripts::call(scripts::kCheckCommands, keys, {channel});
}

redis::Command check_keys_command(const std::vector<std::string>& keys) {
  return scripts::call(scripts::kCheckKeys, keys);
}

redis::Command remove_key_command(const std::string& key) {
  return scripts::call("return redis.call('DEL', KEYS[1])", {key});
}

}  // namespace redlock::store
