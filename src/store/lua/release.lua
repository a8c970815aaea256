-- Releases a lock without accessing the wait queue, and therefore without PUBLISH.

-- luacheck: ignore 211/[%u_]+
local LOCK_KEY = KEYS[1]
local HISTORY_KEY = KEYS[2]
local TOKEN = ARGV[1]
local KEEP_MS = ARGV[2]
local RESULT = ARGV[3]

--#include lib/release.lua

local reply = release()
return reply
