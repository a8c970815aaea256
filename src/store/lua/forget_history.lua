-- Removes all runs from a history. The largest fencing token stays in the header, because readers
-- infer an unrecorded run from a counter that exceeds it. Like the counter, the key has no TTL, so
-- that volatile-lru does not evict it. Returns an error or {OK}.
--#include lib/common.lua

local HISTORY_KEY = KEYS[1]
local MIN_FENCE = ARGV[1]

local text = redis.pcall('GET', HISTORY_KEY) or ''
if is_error(text) then return text end
local fence = math.max(tonumber(MIN_FENCE), tonumber(text:match('^%d+ (%d+) ') or 0))

-- DEL comes first: once a script has written, it may use SET even when memory is full.
local reply = redis.pcall('DEL', HISTORY_KEY)
if fence > 0 then reply = redis.pcall('SET', HISTORY_KEY, ('1 %.0f 0 0\n'):format(fence)) end
return is_error(reply) and reply or {OK}
