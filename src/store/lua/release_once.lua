-- Records START, even if the lock has been lost, and then acts like release.lua. Returns the
-- failure of add_start() if only the release has succeeded.

-- luacheck: ignore 211/[%u_]+
local LOCK_KEY = KEYS[1]
local HISTORY_KEY = KEYS[2]
local RECORD_KEY = KEYS[3]
local ARCHIVE_KEY = KEYS[4]
local TOKEN = ARGV[1]
local KEEP_MS = ARGV[2]
local RESULT = ARGV[3]
local OCCURRENCE = ARGV[4]
local START = ARGV[5]

--#include lib/common.lua
--#include lib/release.lua
--#include lib/occurrence.lua

local failure = add_start()
local reply = release()
return not is_error(reply) and failure or reply
