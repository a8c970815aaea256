-- Reads and writes the starts of one occurrence, in the record and in its archive.
--#include lib/common.lua
--#include lib/record.lua
--#include lib/retention.lua

-- luacheck: read globals RECORD_KEY ARCHIVE_KEY OCCURRENCE START
-- ARCHIVE_KEY: the occurrence's archive, or nil if the request has had to omit it.
-- START: the start to record, as 'STATE TOKEN', or '' if there is none.

-- The limits per occurrence for the starts of other runs. A success is never dropped.
local MAX_STARTS = 100
local MAX_CANCELLED = 8

-- Returns the state, the run ID and a rank, which is higher for a later attempt or for a result.
local function parse_start(start)
  local state, run, attempt = start:match('^(%S+) (%x+)%.(%d+)')
  return state, run, tonumber(attempt) * 2 + (state == 'running' and 0 or 1)
end

-- Returns `starts` as an archive stores them.
local function without_details(starts)
  return (starts:gsub(' %[%a[^\t]*', function(rest) return rest:match('^.*%](.*)') or rest end))
end

-- Returns `starts` with `added` merged in. Each run keeps only its start with the highest rank.
local function merge_start(starts, added)
  local _, new_run, new_rank = parse_start(added)
  local merged, room = {'', added}, {cancelled = MAX_CANCELLED, counted = MAX_STARTS}
  for start in starts:gmatch('[^\t]+') do
    local state, run, rank = parse_start(start)
    if run == new_run and rank >= new_rank then return starts end
    local kind = state == 'cancelled' and state or 'counted'
    if run ~= new_run and (room[kind] > 0 or state == 'success') then
      merged[#merged + 1] = start
      room[kind] = room[kind] - 1
    end
  end
  return table.concat(merged, '\t')
end

-- Returns a table with the `starts` of OCCURRENCE, whether it `is_archived`, and the other lines of
-- the `record` and of the `archive`. If a key contains other data, the table has only `invalid`,
-- the reply for that case.
local function read_occurrence()
  local text = redis.pcall('GET', RECORD_KEY)
  -- Repeats a failed GET with call(), which raises the error in the server's own format.
  if is_error(text) and not is_wrong_type(text) then text = redis.call('GET', RECORD_KEY) end
  local starts, record = split_record(text, OCCURRENCE)
  if not starts then return {invalid = {INVALID_RECORD}} end
  starts = starts:gsub(archived, '')
  if not ARCHIVE_KEY then return {starts = starts, record = record} end

  text = redis.pcall('GET', ARCHIVE_KEY)
  if is_error(text) and not is_wrong_type(text) then text = redis.call('GET', ARCHIVE_KEY) end
  local older, archive = split_record(text, OCCURRENCE)
  if not older then return {invalid = {INVALID_ARCHIVE}} end

  if starts == '' then
    starts = older
  elseif older ~= without_details(starts) then
    for start in older:gmatch('[^\t]+') do starts = merge_start(starts, start) end
  end
  return {starts = starts, record = record, archive = archive, is_archived = older ~= ''}
end

-- Like write_record(). Some proxies do not allow a key in a variable.
local function write_archive(text)
  local reply = redis.pcall('PEXPIRE', ARCHIVE_KEY, INTERIM_TTL_MS)
  return is_error(reply) and reply or redis.pcall('SET', ARCHIVE_KEY, text)
end

-- Adds START to `stored`, a valid result of read_occurrence(), and writes it. Returns the error of
-- a failed SET, the line of an occurrence that is now stored nowhere and may be in use, or ''.
local function record_start(stored)
  stored.starts = merge_start(stored.starts, START)

  local starts = (stored.archive and archived or '') .. stored.starts
  local record, evicted = trim_record(OCCURRENCE .. starts .. '\n' .. stored.record)

  if stored.archive then
    local lines = OCCURRENCE .. without_details(stored.starts) .. '\n' .. stored.archive
    local dropped = ''
    if not stored.is_archived then lines, dropped = trim_archive(lines, START) end
    if dropped ~= '' then evicted = dropped end
    local reply = write_archive(header .. lines)
    if is_error(reply) then return reply end
  end

  local reply = write_record(record)
  return is_error(reply) and reply or evicted
end

-- Adds START, unless that is empty. Returns nil and the result of record_start(), or one of these
-- failures: {INVALID_RECORD}, {INVALID_ARCHIVE} or {NOT_RECORDED, error text}.
local function add_start()
  if START == '' then return end
  local stored = read_occurrence()
  if stored.invalid then return stored.invalid end
  local evicted = record_start(stored)
  if is_error(evicted) then return {NOT_RECORDED, evicted.err} end
  return nil, evicted
end
