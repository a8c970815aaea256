-- Acquires a lock without slots. The request must not exceed ten arguments: before AUTH, a server
-- closes the connection on a longer one instead of replying NOAUTH.
--#include lib/acquire.lua

local reply, previous = acquire('')
reply[#reply + 1] = previous
return reply
