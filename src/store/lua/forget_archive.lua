-- Deletes an archive of an occurrence record. Returns an error, {OK} or {NOT_FOUND}.
--#include lib/common.lua

local ARCHIVE_KEY = KEYS[1]

local reply = redis.pcall('DEL', ARCHIVE_KEY)
return is_error(reply) and reply or {reply > 0 and OK or NOT_FOUND}
