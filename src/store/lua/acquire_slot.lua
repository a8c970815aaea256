-- Acquires one slot of a lock. The replies are those of lib/acquire.lua, and two are extended:
--   HELD  by the PTTL and the holder of every slot. A pause counts as the holder of all of them.
--   OK    by the previous run or '', and with LISTS_HOLDERS by the holder of every slot.
-- A holder is '' if the key does not exist or is not a string.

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
-- Set if there are several servers. The run may then lose the vote although this server grants the
-- slot, and need this server to confirm the holders of the other slots.
local LISTS_HOLDERS = ARGV[8] == '1'

--#include lib/common.lua
--#include lib/acquire.lua

local function holder_of(key)
  local holder = redis.pcall('GET', key)
  if not holder or is_error(holder) then return '' end
  return holder:sub(1, MAX_HOLDER_BYTES)
end

local reply, previous = acquire(SLOT)

if reply[1] == HELD then
  for i = FIRST_SLOT, #KEYS do
    local key = reply.paused and PAUSE_KEY or KEYS[i]
    reply[#reply + 1] = redis.call('PTTL', key)
    reply[#reply + 1] = holder_of(key)
  end
end

if reply[1] == OK then
  reply[#reply + 1] = previous or ''
  -- The key is now set, so the script must not fail, as it would if the ACL denies PTTL.
  if LISTS_HOLDERS then
    for i = FIRST_SLOT, #KEYS do reply[#reply + 1] = holder_of(KEYS[i]) end
  end
end
return reply
