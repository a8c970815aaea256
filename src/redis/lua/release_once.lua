-- Records START, even if the lock has been lost, and then acts like release.lua. Returns
-- {INVALID_RECORD} if only the release has succeeded.
--#include lib/common.lua
--#include lib/release.lua
--#include lib/occurrence.lua

local recorded = record_start(read_record())
local reply = release()
return (recorded or is_error(reply)) and reply or {INVALID_RECORD}
