-- Releases a lock without accessing the wait queue, and therefore without PUBLISH.
--#include lib/release.lua

local reply = release()
return reply
