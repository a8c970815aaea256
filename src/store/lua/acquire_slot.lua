-- Acquires one slot of a lock. A HELD reply is extended by the PTTL and the holder of every slot.
-- A pause counts as the holder of all of them.

-- luacheck: ignore 211/[%u_]+
local LOCK_KEY = KEYS[1]
local HISTORY_KEY = KEYS[2]
local FENCE_KEY = KEYS[3]
local PAUSE_KEY = KEYS[4]
-- The keys of all slots start at this index of KEYS.
local FIRST_SLOT = 5
local TOKEN = ARGV[1]
local TTL_MS = ARGV[2]
local MIN_FENCE = ARGV[3]
local MIN_UPTIME = ARGV[4]
local PAUSE_CHECK = ARGV[5]
local USES_HISTORY = ARGV[6] == '1'
-- The suffix of the slot to acquire: '#N', counted from 1.
local SLOT = ARGV[7]

--#include lib/common.lua
--#include lib/acquire.lua

local reply, previous = acquire(SLOT)
reply[#reply + 1] = previous

if reply[1] == HELD then
  for i = FIRST_SLOT, #KEYS do
    local key = reply.paused and PAUSE_KEY or KEYS[i]
    local holder = redis.pcall('GET', key)
    if not holder or is_error(holder) then holder = '' end
    reply[#reply + 1] = redis.call('PTTL', key)
    reply[#reply + 1] = holder:sub(1, MAX_HOLDER_BYTES)
  end
end
return reply
