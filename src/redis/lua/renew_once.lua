-- Renews a lease, and records START if that succeeds. Returns {INVALID_RECORD} or as renew().
--#include lib/common.lua
--#include lib/renew.lua
--#include lib/occurrence.lua

local reply = renew(TTL_MS)
if reply[1] == OK and not record_start(read_record()) then return {INVALID_RECORD} end
return reply
