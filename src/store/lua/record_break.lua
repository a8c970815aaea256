-- Replaces the outcome 'running' in the entry of another run; see lib/history.lua. The entry gets
-- no duration, because COMMAND may still be running, or may have ended long ago. Returns an error
-- or {OK}.
--#include lib/common.lua

local HISTORY_KEY = KEYS[1]
local TOKEN = ARGV[1]
-- 'broken' after --break, or 'unknown' once the missing result has been reported.
local OUTCOME = ARGV[2]
-- Text to insert after the host in the entry, such as who has used --break. May be empty.
local NOTE = ARGV[3]

local text = redis.pcall('GET', HISTORY_KEY) or ''
if is_error(text) then return text end

local entry = '\n' .. TOKEN:sub(1, ID_DIGITS) .. '%.%S+ %d+ %-%s'
local head, host, tail = text:match('^(.-' .. entry .. ')running([^\n]*)(:%d+:%d+\n.*)')
if not head then return {OK} end

local marked = head .. OUTCOME .. host .. NOTE .. tail
-- Omits NOTE if it makes the history too long, because the next run would discard that as corrupt.
if #marked > MAX_HISTORY_BYTES then marked = head .. OUTCOME .. host .. tail end

-- Keeps the TTL, which is the clock of the history. KEEPTTL would require Redis 6.
local ttl = redis.call('PTTL', HISTORY_KEY)
if ttl > 0 then
  -- PEXPIRE comes first: once a script has written, it may use SET even when memory is full.
  redis.call('PEXPIRE', HISTORY_KEY, ttl)
  redis.call('SET', HISTORY_KEY, marked, 'PX', ttl)
elseif ttl < 0 then
  redis.call('SET', HISTORY_KEY, marked)
end
return {OK}
