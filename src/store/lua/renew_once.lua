-- Renews a lease, and records START if that succeeds. Returns {INVALID_RECORD}, {INVALID_ARCHIVE}
-- or as renew(), with the result of record_start() appended to an OK reply.
--#include lib/common.lua
--#include lib/renew.lua
--#include lib/occurrence.lua

local reply = renew(TTL_MS)
if reply[1] ~= OK then return reply end
local invalid, evicted = add_start()
reply[#reply + 1] = evicted
return invalid or reply
