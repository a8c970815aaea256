-- Reads a lock for --status, --list and --break. An unreadable counter or queue counts as empty.
-- Returns an error or {PTTL, holder ('' if the key is not a string), counter, number of waiters}.
--#include lib/common.lua

local LOCK_KEY = KEYS[1]
local FENCE_KEY = KEYS[2]
local QUEUE_KEY = KEYS[3]

local MAX_COUNTER_BYTES = 32

local holder = redis.pcall('GET', LOCK_KEY)
if is_wrong_type(holder) then holder = '' end
if is_error(holder) then return holder end
local ttl = holder and redis.call('PTTL', LOCK_KEY) or PTTL_NO_KEY
local counter = redis.pcall('GET', FENCE_KEY)
if not counter or is_error(counter) then counter = '' end
local waiters = redis.pcall('ZRANGE', QUEUE_KEY, 0, -1)
if is_error(waiters) then waiters = {} end
return {ttl, (holder or ''):sub(1, MAX_HOLDER_BYTES), counter:sub(1, MAX_COUNTER_BYTES), #waiters}
