-- Renews a lease, and records START if that succeeds. Returns the failure of add_start(), or as
-- renew(), with the result of record_start() appended to an OK reply.

-- luacheck: ignore 211/[%u_]+
local LOCK_KEY = KEYS[1]
local FENCE_KEY = KEYS[2]
local RECORD_KEY = KEYS[3]
local ARCHIVE_KEY = KEYS[4]
local TOKEN = ARGV[1]
local TTL_MS = ARGV[2]
local FENCE = ARGV[3]
local OCCURRENCE = ARGV[4]
local START = ARGV[5]

--#include lib/common.lua
--#include lib/renew.lua
--#include lib/occurrence.lua

local reply = renew(TTL_MS)
if reply[1] ~= OK then return reply end

local failure, evicted = add_start()
reply[#reply + 1] = evicted
return failure or reply
