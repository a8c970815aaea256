--#include lib/renew.lua

-- Present if the run has joined an outer run's lease, whose --min-hold it must not shorten.
local JOINED = ARGV[4]

if not JOINED then return renew(TTL_MS) end
return renew(('%.0f'):format(math.max(tonumber(TTL_MS), redis.call('PTTL', LOCK_KEY))))
