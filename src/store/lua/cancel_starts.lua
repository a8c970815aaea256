-- Cancels starts of one occurrence in a record or an archive, whatever their results. The other
-- starts and the order of the lines are kept. Returns an error, {INVALID_RECORD} or {OK}.
--
-- A result that arrives late must not undo this. A cancelled start therefore keeps its attempt
-- number, so that merge_start() in lib/occurrence.lua ignores such a result. For the same reason,
-- starts that the key does not have are added.

-- luacheck: ignore 211/[%u_]+
local RECORD_KEY = KEYS[1]
local OCCURRENCE = ARGV[1]
-- The starts to cancel: 'cancelled TOKEN' for each, with a tab before each.
local STARTS = ARGV[2]

--#include lib/common.lua
--#include lib/record.lua

-- A key with this many lines gets no new one, so it stays within the limits of lib/retention.lua.
local MAX_LINES = 128

local text = redis.pcall('GET', RECORD_KEY) or header
if is_error(text) and not is_wrong_type(text) then return text end
local stored = split_record(text, OCCURRENCE)
if not stored then return {INVALID_RECORD} end

-- Removes the flag `archived`, because the archive is updated separately and the ACL may deny that.
local starts = stored:gsub(archived, '')
for start, run, attempt in STARTS:gmatch('(\t%S+ (%x+)%.(%d+)[^\t]*)') do
  local first, last, token, its_attempt = starts:find('\t%S+ (' .. run .. '%.(%d+)[^\t]*)')
  if not first then
    starts = starts .. start
  elseif tonumber(its_attempt) <= tonumber(attempt) then
    local cancelled = its_attempt == attempt and '\tcancelled ' .. token or start
    starts = starts:sub(1, first - 1) .. cancelled .. starts:sub(last + 1)
  end
end

local before, after = text:find('\n' .. OCCURRENCE .. stored .. '\n', 1, true)
if stored == '' then
  local _, newlines = text:gsub('\n', '')
  if newlines > MAX_LINES then return {OK} end
  before = #text
  after = #text
end
text = text:sub(1, before) .. OCCURRENCE .. starts .. '\n' .. text:sub(after + 1)

local reply = write_record(text)
return is_error(reply) and reply or {OK}
