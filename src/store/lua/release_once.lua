-- Records START, even if the lock has been lost, and then acts like release.lua. Returns
-- {INVALID_RECORD} or {INVALID_ARCHIVE} if only the release has succeeded.
--#include lib/common.lua
--#include lib/release.lua
--#include lib/occurrence.lua

local invalid = add_start()
local reply = release()
return not is_error(reply) and invalid or reply
