-- For --check: tests whether the server accepts KEYS. Returns an error or a number.
--
-- Redis applies the ACL to all keys before it starts a script. Dragonfly applies it only to the
-- commands in the script, so TESTED_KEY is also read.
--#include lib/common.lua

-- A key that every run needs. If it cannot be read, check_commands.lua reports the cause.
local REQUIRED_KEY = KEYS[1]
local TESTED_KEY = KEYS[2]

if is_error(redis.pcall('PTTL', REQUIRED_KEY)) then return 0 end
return redis.pcall('PTTL', TESTED_KEY)
