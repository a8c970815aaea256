-- Records the end of a run without accessing the lock key. Used while a hash slot migration has
-- put the lock and its history on different nodes.

-- luacheck: ignore 211/[%u_]+
local HISTORY_KEY = KEYS[1]
local TOKEN = ARGV[1]
-- The argument of record_run(), or '' if the history is not to be accessed.
local RESULT = ARGV[2]

--#include lib/common.lua
--#include lib/history.lua

if RESULT ~= '' then record_run(RESULT) end
return {OK}
