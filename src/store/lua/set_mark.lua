-- Stores a mark, unless the key holds something other than an occurrence record. Returns an error,
-- {OK}, or {OK, VALUE} if the mark had another value before.

-- luacheck: ignore 211/[%u_]+
local RECORD_KEY = KEYS[1]
local NAME = ARGV[1]
local TIME = ARGV[2]
local VALUE = ARGV[3]

--#include lib/common.lua
--#include lib/record.lua
--#include lib/marks.lua

local text = redis.pcall('GET', RECORD_KEY)
if is_error(text) and not is_wrong_type(text) then return text end
local record, previous = with_mark(text, NAME, TIME, VALUE)
if not record then return {OK} end

local reply = write_record(record)
return is_error(reply) and reply or {OK, previous}
