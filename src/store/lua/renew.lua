-- luacheck: ignore 211/[%u_]+
local LOCK_KEY = KEYS[1]
local FENCE_KEY = KEYS[2]
local TOKEN = ARGV[1]
local TTL_MS = ARGV[2]
local FENCE = ARGV[3]
-- Whether the run has joined an outer run's lease, whose --min-hold it must not shorten.
local JOINED = ARGV[4] == '1'

--#include lib/renew.lua

if not JOINED then return renew(TTL_MS) end
return renew(('%.0f'):format(math.max(tonumber(TTL_MS), redis.call('PTTL', LOCK_KEY))))
