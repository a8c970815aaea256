-- Decides which lines a record and an archive keep; see "Occurrence record" in store/README.md.
--#include lib/record.lua

-- As many as a history has runs, because readers look up the occurrence of each.
local MIN_STARTED_LINES = 20
local MAX_RECENT_LINES = 64
-- This includes older lines that have no current copy in an archive.
local MAX_RECORD_LINES = 128
-- The limits of an archive. With 1,000 scheduled times its mean is 8, and with 10,000 other IDs 78.
-- In both cases, the odds that any archive overflows are below 1e-7.
local MAX_ARCHIVED_TIMES = 32
local MAX_ARCHIVED_IDS = 140

local SCHEDULED = ' %[schedule=[^;%[]*;'
local SCHEDULED_SUCCESS = '\tsuccess [^\t\n]* %[schedule='
-- The form of a time, which an ID of --once-for can have too. A script cannot evaluate a schedule,
-- so this is its only test.
local TIME = '%d+%-%d%d%-%d%dT%d%d:%d%dZ?'
local LINE_OF_TIME = '^' .. TIME .. '\t'
local SUCCESS = '\t[^\n]*success %x+%.'
local SUCCESS_WITH_TIME = '\n' .. TIME .. SUCCESS
-- The rare ID of a repeated local time has an offset. An archive counts it as another ID.
local SUCCESS_WITH_OFFSET = '\n' .. TIME .. '[%+%-]%d%d:%d%d' .. SUCCESS
-- An archived line whose latest start is not `cancelled`, so that the history has listed its run.
local STARTED_LINE = '^[^\t]*\tcancelled 0%.0@archived\t[^c]'

-- Returns the length and the number of the first `lines` that job::recent_starts() may read: those
-- of the runs in the history, and all since the last success, which must be a scheduled one if a
-- start or a mark has a schedule.
local function find_recent(lines)
  local has_schedule = lines:find('schedule=', 1, true)
  local success = lines:find(has_schedule and SCHEDULED_SUCCESS or '\tsuccess ') or #lines

  local length, count, started = 0, 0, 0
  while length < #lines and count < MAX_RECENT_LINES do
    if started >= MIN_STARTED_LINES and length > success then break end
    if lines:find(STARTED_LINE, length + 1) then started = started + 1 end
    length = lines:find('\n', length + 1, true)
    count = count + 1
  end
  return length, count
end

-- Whether the due time depends on `line`, as the last one with a schedule or a scheduled success.
-- `newer` has the lines before it.
local function is_last_scheduled(line, newer)
  local patterns = {SCHEDULED, SCHEDULED_SUCCESS, SUCCESS_WITH_TIME, SUCCESS_WITH_OFFSET}
  for _, pattern in ipairs(patterns) do
    if ('\n' .. line):find(pattern) and not newer:find(pattern) then return true end
  end
  return false
end

-- Whether `line` has the first start under a schedule, and the job has not succeeded since. The job
-- is then due from that start. `older` has the lines after it.
local function is_first_scheduled(line, newer, older)
  local schedule = line:match(SCHEDULED)
  return schedule and not older:find(schedule, 1, true) and not newer:find(SCHEDULED_SUCCESS)
end

-- Returns the record with those of `lines` that it keeps, and a dropped line that no archive has,
-- or ''.
local function trim_record(lines)
  local length, count = find_recent(lines)
  local record, rest = header .. lines:sub(1, length), lines:sub(length + 1)

  local room, evicted = MAX_RECORD_LINES - count, ''
  for line, first_start, after in rest:gmatch('([^\t\n]*(\t?[^\t\n]*)[^\n]*\n)()') do
    if is_last_scheduled(line, record) then
      record = record .. line
    elseif first_start ~= archived then
      if room > 0 then record = record .. line else evicted = line end
      room = room - 1
    elseif room > 0 and is_first_scheduled(line, record, rest:sub(after)) then
      record = record .. line
      room = room - 1
    end
  end
  return record, evicted
end

-- Makes room for the first of `lines`, which is new in its archive, and was written by `start`.
-- A line only displaces the oldest one of its own kind, so an archive that exceeds a limit keeps
-- its size. Returns the lines to keep, and the dropped one or ''. A dropped time is not returned:
-- no run requests one that so many others have followed.
local function trim_archive(lines, start)
  local function is_time(position) return lines:find(LINE_OF_TIME, position) ~= nil end
  local adds_time = is_time(1)

  local position, count, oldest = 1, 0, 1
  while position <= #lines do
    if is_time(position) == adds_time then
      count = count + 1
      oldest = position
    end
    position = lines:find('\n', position, true) + 1
  end

  local limit = adds_time and start:find(SCHEDULED) and MAX_ARCHIVED_TIMES or MAX_ARCHIVED_IDS
  if count <= limit then return lines, '' end
  local line_end = lines:find('\n', oldest, true)
  local dropped = adds_time and '' or lines:sub(oldest, line_end)
  return lines:sub(1, oldest - 1) .. lines:sub(line_end + 1), dropped
end
