-- The occurrence record of a lock is one string: the line 'occurrences', then a line for each
-- occurrence, last updated first. Such a line is the ID and its starts, last updated first, with a
-- tab before each start:
--
--   ID <tab> STATE TOKEN <tab> STATE TOKEN ...
--
-- In ID, '%' and control characters are percent-encoded. STATE is 'running', 'cancelled', 'success'
-- or OUTCOME[:VALUE] as in the history. Any unknown STATE is a failure. See core/occurrence.h.
--#include lib/common.lua

-- Every script that includes this file takes these arguments; unused positions are padded.
local RECORD_KEY = KEYS[5]
local OCCURRENCE = ARGV[5]
-- 'STATE TOKEN', or '' if there is nothing to record.
local START = ARGV[6]

-- 400 days, to outlive a yearly schedule.
local RECORD_TTL_MS = 34560000000
local MAX_OCCURRENCES = 64
-- Per occurrence. A success is never dropped.
local MAX_STARTS = 100
local MAX_CANCELLED = 8

local header = 'occurrences\n'

-- Returns the starts of OCCURRENCE, with a tab before each, and the lines of the other occurrences.
-- Returns nil if the key contains anything other than a record.
local function read_record()
  local text = redis.pcall('GET', RECORD_KEY) or header
  if is_wrong_type(text) then return end
  -- Raise any other error in the server's own format.
  if is_error(text) then text = redis.call('GET', RECORD_KEY) end
  if text:sub(1, #header) ~= header or text:sub(-1) ~= '\n' then return end
  local before, tab = text:find('\n' .. OCCURRENCE .. '\t', 1, true)
  if not before then return '', text:sub(#header + 1) end
  local after = text:find('\n', tab, true)
  local starts = text:sub(tab, after - 1)
  if starts:gsub('\t%S+ %x+%.%d+@[^\t]*', '') ~= '' then return end
  return starts, text:sub(#header + 1, before) .. text:sub(after + 1)
end

-- Returns the state, the run ID and a rank. Of two starts of one run, the higher rank is kept.
local function parse_start(start)
  local state, run, attempt = start:match('^(%S+) (%x+)%.(%d+)')
  return state, run, tonumber(attempt) * 2 + (state == 'running' and 0 or 1)
end

-- Returns `starts` with START merged in. The limits apply to the starts of other runs.
local function merge_start(starts)
  local _, new_run, new_rank = parse_start(START)
  local merged, room = {'', START}, {cancelled = MAX_CANCELLED, counted = MAX_STARTS}
  for start in starts:gmatch('[^\t]+') do
    local state, run, rank = parse_start(start)
    if run == new_run and rank >= new_rank then return starts end
    local kind = state == 'cancelled' and state or 'counted'
    if run ~= new_run and (room[kind] > 0 or state == 'success') then
      merged[#merged + 1], room[kind] = start, room[kind] - 1
    end
  end
  return table.concat(merged, '\t')
end

-- Adds START to the record, given the results of read_record(). Returns the resulting starts, or
-- nil if the record is invalid. Raises an error if it cannot be written.
local function record_start(starts, others)
  if not starts then return end
  starts = merge_start(starts)
  local length = 0
  for _ = 2, MAX_OCCURRENCES do length = others:find('\n', length + 1, true) or length end
  local text = header .. OCCURRENCE .. starts .. '\n' .. others:sub(1, length)
  -- PEXPIRE comes first: once a script has written, it may use SET even when memory is full.
  redis.call('PEXPIRE', RECORD_KEY, RECORD_TTL_MS)
  redis.call('SET', RECORD_KEY, text, 'PX', RECORD_TTL_MS)
  return starts
end
