-- Releases a lock and hands it over to the next waiter.

-- luacheck: ignore 211/[%u_]+
local LOCK_KEY = KEYS[1]
local HISTORY_KEY = KEYS[2]
local QUEUE_KEY = KEYS[3]
local TOKEN = ARGV[1]
local KEEP_MS = ARGV[2]
local RESULT = ARGV[3]
local SLOT = ARGV[4]

--#include lib/notify.lua

local reply = release_and_notify()
return reply
