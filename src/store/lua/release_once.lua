-- Records START, even if the lock has been lost, and then acts like release.lua. Returns the
-- failure of add_start() if only the release has succeeded.
--#include lib/common.lua
--#include lib/release.lua
--#include lib/occurrence.lua

local failure = add_start()
local reply = release()
return not is_error(reply) and failure or reply
