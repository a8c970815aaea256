-- Renews a lease, and records START if that succeeds. Returns the failure of add_start(), or as
-- renew(), with the result of record_start() appended to an OK reply.
--#include lib/common.lua
--#include lib/renew.lua
--#include lib/occurrence.lua

local reply = renew(TTL_MS)
if reply[1] ~= OK then return reply end
local failure, evicted = add_start()
reply[#reply + 1] = evicted
return failure or reply
