-- Stores or deletes a pause. Returns an error or one of:
--   {OK} if the key held a pause
--   {NOT_FOUND} if it did not exist
--   {HELD} if it holds anything else, which is left unchanged
--#include lib/common.lua
--#include lib/pause.lua

-- The pause key or the lock key.
local TARGET_KEY = KEYS[1]
-- Absent to delete the pause.
local PAUSE = ARGV[1]
-- Absent for a pause without an end.
local TTL_MS = ARGV[2]

local old = redis.pcall('GET', TARGET_KEY)
if is_error(old) and not is_wrong_type(old) then return old end
if old and not is_pause(old) then return {HELD} end

local reply
if TTL_MS then
  reply = redis.pcall('SET', TARGET_KEY, PAUSE, 'PX', TTL_MS)
elseif PAUSE then
  reply = redis.pcall('SET', TARGET_KEY, PAUSE)
else
  reply = redis.pcall('DEL', TARGET_KEY)
end
return is_error(reply) and reply or {old and OK or NOT_FOUND}
