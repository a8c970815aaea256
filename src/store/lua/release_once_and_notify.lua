-- Like release_once.lua, but hands the lock over to the next waiter. START may be empty.
--#include lib/common.lua
--#include lib/notify.lua
--#include lib/occurrence.lua

-- The channel of all that wait for the occurrence, or '' if they are not to be notified.
local OCCURRENCE_CHANNEL = ARGV[7]

local failure = add_start()
if OCCURRENCE_CHANNEL ~= '' then redis.pcall('PUBLISH', OCCURRENCE_CHANNEL, '0') end
local reply = release_and_notify()
return not is_error(reply) and failure or reply
