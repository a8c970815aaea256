-- Returns an error or {history, PTTL}. The two are read atomically, because the PTTL gives the time
-- since the last update; see lib/history.lua.
--#include lib/common.lua

local HISTORY_KEY = KEYS[1]

local text = redis.pcall('GET', HISTORY_KEY)
if is_error(text) then return text end
return {text or '', redis.call('PTTL', HISTORY_KEY)}
