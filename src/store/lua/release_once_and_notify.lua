-- Like release_once.lua, but hands the lock over to the next waiter. START may be empty.

-- luacheck: ignore 211/[%u_]+
local LOCK_KEY = KEYS[1]
local HISTORY_KEY = KEYS[2]
local QUEUE_KEY = KEYS[3]
local RECORD_KEY = KEYS[4]
local ARCHIVE_KEY = KEYS[5]
local TOKEN = ARGV[1]
local KEEP_MS = ARGV[2]
local RESULT = ARGV[3]
local SLOT = ARGV[4]
local OCCURRENCE = ARGV[5]
local START = ARGV[6]
-- The channel of all that wait for the occurrence, or '' if they are not to be notified.
local OCCURRENCE_CHANNEL = ARGV[7]

--#include lib/common.lua
--#include lib/notify.lua
--#include lib/occurrence.lua

local failure = add_start()
if OCCURRENCE_CHANNEL ~= '' then redis.pcall('PUBLISH', OCCURRENCE_CHANNEL, '0') end
local reply = release_and_notify()
return not is_error(reply) and failure or reply
