-- Acquires one slot of a lock. A HELD reply is extended by the PTTL and the holder of every slot.
-- A pause counts as the holder of all of them.
--#include lib/common.lua
--#include lib/acquire.lua

-- The keys of all slots start at this index of KEYS.
local FIRST_SLOT = 5
-- The suffix of the slot to acquire: '#N', counted from 1.
local SLOT = ARGV[4]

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
