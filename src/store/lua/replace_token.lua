-- Replaces the token of a lock for --break, and keeps the time at which the key expires. Returns
-- an error, {OK}, {HELD} if the key has another holder, or {NOT_FOUND} if it has none to replace:
-- it is missing, or another --break has just taken it from the same run.
--#include lib/common.lua

local LOCK_KEY = KEYS[1]
local OLD_TOKEN = ARGV[1]
local TOKEN = ARGV[2]

-- For a key that has lost its TTL: 30 days, the longest lease.
local MAX_TTL_MS = 2592000000

local holder = redis.pcall('GET', LOCK_KEY)
if is_error(holder) and not is_wrong_type(holder) then return holder end
if holder ~= OLD_TOKEN then
  local prefix = TOKEN:match('^break %x+@')
  local is_broken = type(holder) == 'string' and holder:sub(1, #prefix) == prefix
  return {holder and not is_broken and HELD or NOT_FOUND}
end

-- Reads the TTL here, because the holder can renew it until now. KEEPTTL would require Redis 6.
local ttl = redis.call('PTTL', LOCK_KEY)
ttl = ('%.0f'):format(ttl < 0 and MAX_TTL_MS or math.max(ttl, 1))

-- PEXPIRE comes first: once a script has written, it may use SET even when memory is full.
local reply = redis.pcall('PEXPIRE', LOCK_KEY, ttl)
if not is_error(reply) then reply = redis.pcall('SET', LOCK_KEY, TOKEN, 'PX', ttl) end
return is_error(reply) and reply or {OK}
