// The script calls with which --check tests a server, and removes its scratch keys.
#pragma once

#include <string>
#include <vector>

#include "redis/reply.h"

namespace redlock::store {

/// Tries each Redis command that the scripts use on `keys` and `channel`; lua/check_commands.lua
/// describes them and the reply.
redis::Command check_commands_command(const std::vector<std::string>& keys,
                                      const std::string& channel);
/// Does nothing, and fails unless the server accepts `keys` together in one script.
redis::Command check_keys_command(const std::vector<std::string>& keys);
/// Deletes `key`, whatever it contains. It is a script, because some proxies accept only EVAL.
redis::Command remove_key_command(const std::string& key);

}  // namespace redlock::store
