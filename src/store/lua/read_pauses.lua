-- Lists the pauses in a key. Returns an error, {HELD} if the key holds anything else, or
-- {OK, PAUSES}; see describe_pauses().

-- luacheck: ignore 211/[%u_]+
local TARGET_KEY = KEYS[1]
local NOW_MS = ARGV[1]

--#include lib/common.lua
--#include lib/pause_list.lua

local failure, pauses = read_pauses()
return failure or {OK, describe_pauses(pauses)}
