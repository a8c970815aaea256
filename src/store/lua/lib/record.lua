-- Parses and writes an occurrence record or an archive; see "Occurrence record" in store/README.md.
--#include lib/common.lua

-- luacheck: read globals RECORD_KEY

-- 400 days. It remains only if SET fails, as on a full Dragonfly, and outlasts a yearly schedule.
local INTERIM_TTL_MS = 34560000000

local header = 'occurrences\n'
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

-- Stores the record without an expiry, so that the volatile-* policies cannot evict it. Returns the
-- reply to SET, or an error.
local function write_record(text)
  -- PEXPIRE comes first: once a script has written, it may use SET even when memory is full.
  local reply = redis.pcall('PEXPIRE', RECORD_KEY, INTERIM_TTL_MS)
  return is_error(reply) and reply or redis.pcall('SET', RECORD_KEY, text)
end
