-- Reads a lock for inspection. Returns an error or {PTTL, holder, counter, waiters}:
--   holder   '' if the key is not a string
--   counter  '0' if it does not exist, '' if it is not a string
--   waiters  their number, or the error text if the queue is unreadable
--#include lib/common.lua

local LOCK_KEY = KEYS[1]
local FENCE_KEY = KEYS[2]
local QUEUE_KEY = KEYS[3]

local MAX_COUNTER_BYTES = 32

local holder = redis.pcall('GET', LOCK_KEY)
if is_wrong_type(holder) then holder = '' end
if is_error(holder) then return holder end
local ttl = holder and redis.call('PTTL', LOCK_KEY) or PTTL_NO_KEY

local counter = redis.pcall('GET', FENCE_KEY) or '0'
if is_wrong_type(counter) then counter = '' end
if is_error(counter) then return counter end

-- Uses ZRANGE only if the queue exists, because the ACL may deny that command.
local waiters = 0
if redis.call('PTTL', QUEUE_KEY) ~= PTTL_NO_KEY then
  local queue = redis.pcall('ZRANGE', QUEUE_KEY, 0, -1)
  waiters = is_error(queue) or #queue
end

return {ttl, (holder or ''):sub(1, MAX_HOLDER_BYTES), counter:sub(1, MAX_COUNTER_BYTES), waiters}
