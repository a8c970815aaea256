-- Like queue.lua, but reports a free slot or else the slot that expires first.

-- luacheck: ignore 211/[%u_]+
-- The key of the first slot. The script reads it as one of the slots below.
local LOCK_KEY = KEYS[1]
local FENCE_KEY = KEYS[2]
local QUEUE_KEY = KEYS[3]
-- The keys of all slots start at this index of KEYS.
local FIRST_SLOT = 4
local RUN_ID = ARGV[1]
local SCORE = ARGV[2]

--#include lib/common.lua
--#include lib/queue.lua

local min_ttl, min_holder
for i = FIRST_SLOT, #KEYS do
  local holder, ttl = try('GET', KEYS[i]), try('PTTL', KEYS[i])
  if is_wrong_type(holder) then holder = '' end
  if is_error(holder) then return holder end
  if not holder or holder == RUN_ID .. '.0' then return enqueue(PTTL_NO_KEY, '') end

  -- Keeps the slot that expires first. A negative TTL means that the key never expires.
  if not min_ttl or ttl >= 0 and (min_ttl < 0 or ttl < min_ttl) then
    min_ttl = ttl
    min_holder = holder
  end
end
return enqueue(min_ttl, min_holder)
