-- Deletes the occurrence record, unless the job may be running. Returns an error, {OK}, {HELD} or
-- {NOT_FOUND}.
--#include lib/common.lua
--#include lib/pause.lua

local LOCK_KEY = KEYS[1]
local RECORD_KEY = KEYS[2]

local holder = redis.pcall('GET', LOCK_KEY)
if is_error(holder) then return holder end
if holder and holder:sub(-1) ~= '+' and not is_pause(holder) then return {HELD} end

local reply = redis.pcall('DEL', RECORD_KEY)
return is_error(reply) and reply or {reply > 0 and OK or NOT_FOUND}
