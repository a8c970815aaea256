-- Records START without accessing the lock key. Used while a hash slot migration has put the lock
-- and its occurrence record on different nodes.

-- luacheck: ignore 211/[%u_]+
local RECORD_KEY = KEYS[1]
local ARCHIVE_KEY = KEYS[2]
local OCCURRENCE = ARGV[1]
local START = ARGV[2]

--#include lib/common.lua
--#include lib/occurrence.lua

return add_start() or {OK}
