-- Acquires a lock without slots. The request must not exceed ten arguments: before AUTH, a server
-- closes the connection on a longer one instead of replying NOAUTH.

-- luacheck: ignore 211/[%u_]+
local LOCK_KEY = KEYS[1]
local HISTORY_KEY = KEYS[2]
local FENCE_KEY = KEYS[3]
local PAUSE_KEY = KEYS[4]
local TOKEN = ARGV[1]
local TTL_MS = ARGV[2]
-- These share one argument because of that limit.
local MIN_FENCE, MIN_UPTIME, PAUSE_CHECK, history = ARGV[3]:match('(.*):(.*):(.*):(.*)')
local USES_HISTORY = history == '1'

--#include lib/acquire.lua

local reply, previous = acquire('')
reply[#reply + 1] = previous
return reply
