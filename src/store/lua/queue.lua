-- Joins the wait queue and reports the lock's state. A lock reserved for this run counts as free.
-- Keep this script short: the request and the following SUBSCRIBE must fit in one TCP segment, so
-- that no release is executed between them.

-- luacheck: ignore 211/[%u_]+
-- The key to report: that of the lock, or that of a pause for which the run waits.
local LOCK_KEY = KEYS[1]
local FENCE_KEY = KEYS[2]
local QUEUE_KEY = KEYS[3]
local RUN_ID = ARGV[1]
local SCORE = ARGV[2]

--#include lib/common.lua
--#include lib/queue.lua

local holder = try('GET', LOCK_KEY)
if is_wrong_type(holder) then holder = '' end
if is_error(holder) then return holder end
if holder == RUN_ID .. '.0' then return enqueue(PTTL_NO_KEY, '') end
return enqueue(try('PTTL', LOCK_KEY), holder or '')
