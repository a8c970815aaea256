-- Records START without accessing the lock key. Used while a hash slot migration has put the lock
-- and its occurrence record on different nodes.
--#include lib/common.lua
--#include lib/occurrence.lua

return add_start() or {OK}
