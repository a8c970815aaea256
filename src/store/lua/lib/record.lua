-- The layout of an occurrence record and of its archives. Each is one string: the line
-- 'occurrences', then a line for each occurrence, last updated first. Such a line is the ID and its
-- starts, last updated first, with a tab before each start:
--
--   ID <tab> STATE TOKEN <tab> STATE TOKEN ...
--
-- In ID, '%' and control characters are percent-encoded. STATE is 'running', 'cancelled', 'success'
-- or OUTCOME[:VALUE] as in the history. Any unknown STATE is a failure. See core/occurrence.h.
--
-- Version 1.0.0 shares the record, and keeps the first 64 lines. Every addition to the format
-- therefore uses a place that it preserves and ignores: the note of a TOKEN (StartDetails in
-- store/start_details.h), or a start that begins with 'cancelled 0.0@'.
--#include lib/common.lua

-- 400 days, to outlive a yearly schedule.
local RECORD_TTL_MS = 34560000000

local header = 'occurrences\n'

-- As the first start of a line in the record, this shows that the archive has the same starts. A
-- writer that does not update the archive puts its own start before it.
local archived = '\tcancelled 0.0@archived'

-- Returns the starts of `id`, with a tab before each, and the other lines. `text` is the reply to
-- GET. Returns nil if it is anything other than a record.
local function split_record(text, id)
  text = text or header
  if is_error(text) or #text > MAX_RECORD_BYTES then return end
  if text:sub(1, #header) ~= header or text:sub(-1) ~= '\n' then return end
  local before, tab = text:find('\n' .. id .. '\t', 1, true)
  if not before then return '', text:sub(#header + 1) end
  local after = text:find('\n', tab, true)
  local starts = text:sub(tab, after - 1)
  if starts:gsub('\t%S+ %x+%.%d+@[^\t]*', '') ~= '' then return end
  return starts, text:sub(#header + 1, before) .. text:sub(after + 1)
end
