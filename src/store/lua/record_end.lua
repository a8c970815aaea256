-- Records the end of a run without accessing the lock key. Used while a hash slot migration has
-- put the lock and its history on different nodes.
--#include lib/common.lua
--#include lib/history.lua

-- KEYS[1] and KEYS[2] are both HISTORY_KEY, and ARGV[1] is TOKEN. RESULT is the argument of
-- record_run(), and is absent if no history is kept.
local RESULT = ARGV[2]

if RESULT then record_run(RESULT) end
return {OK}
