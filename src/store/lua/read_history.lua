-- Returns an error or {value, PTTL} for a history or any other string key. The two are read
-- atomically, because the PTTL gives the time since the last update; see lib/history.lua.
--
-- A value that is too long to be valid is returned as '', which is invalid too. Otherwise it could
-- end the connection, which also carries the replies for other jobs.
--#include lib/common.lua

local HISTORY_KEY = KEYS[1]

local MAX_OTHER_BYTES = 65536

local text = redis.pcall('GET', HISTORY_KEY) or ''
if is_error(text) then return text end
if #text > (text:find('^occurrences') and MAX_RECORD_BYTES or MAX_OTHER_BYTES) then text = '' end
return {text, redis.call('PTTL', HISTORY_KEY)}
