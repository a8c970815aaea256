-- Acquires a lock for an occurrence, and records START if that succeeds. Returns an error,
-- {INVALID_RECORD}, {INVALID_ARCHIVE}, {SHARED_RECORD}, or {FINISHED} or a reply of acquire() with
-- five more values:
--   the starts of the occurrence
--   previous_run(), or ''
--   with a schedule, the server's time in seconds since the epoch, or ''
--   the result of record_start(), or ''
--   with a schedule, the time zone of the latest scheduled start before this request, or ''

-- luacheck: ignore 211/[%u_]+
local LOCK_KEY = KEYS[1]
local HISTORY_KEY = KEYS[2]
local FENCE_KEY = KEYS[3]
local PAUSE_KEY = KEYS[4]
local RECORD_KEY = KEYS[5]
local ARCHIVE_KEY = KEYS[6]
local TOKEN = ARGV[1]
local TTL_MS = ARGV[2]
local MIN_FENCE = ARGV[3]
local MIN_UPTIME = ARGV[4]
local PAUSE_CHECK = ARGV[5]
local USES_HISTORY = ARGV[6] == '1'
local OCCURRENCE = ARGV[7]
local START = ARGV[8]
-- The lock is refused after this many starts by other runs, as a shortcut for core::is_exhausted.
-- '0' means no limit, and '-1' always refuses it.
local LIMIT = ARGV[9]
-- The run's schedule, from store::format_schedule(), or '' without --schedule.
local SCHEDULE = ARGV[10]
-- A hash of the lock key if both KEY and {KEY} can exist, which share one record; otherwise ''.
local OWNER = ARGV[11]

--#include lib/common.lua
--#include lib/history.lua
--#include lib/acquire.lua
--#include lib/record.lua
--#include lib/occurrence.lua
--#include lib/marks.lua

local function is_finished(starts)
  local own_run, count = TOKEN:match('^%x+'), 0
  for start in starts:gmatch('[^\t]+') do
    local state, run = parse_start(start)
    if state == 'success' then return true end
    if state ~= 'cancelled' and run ~= own_run then count = count + 1 end
  end
  return LIMIT ~= '0' and count >= tonumber(LIMIT)
end

-- Returns the value of the mark 'paused', with the ORIGIN of `pause`. The first pause that refuses
-- a scheduled time has skipped it, so this returns nil if `record` already names one for that time.
local function paused_mark(record, pause)
  local value = SCHEDULE .. ';by='
  if type(record) == 'string' and record:find(' ' .. value, 1, true) then return end

  -- Encodes what would end the detail, or look like the details of a start.
  local origin = pause:match('^paused by%s([^\n]*)'):gsub(':0+(%d+)$', ':%1')
  origin = origin:gsub('[%c%%; ]', function(byte) return ('%%%02X'):format(byte:byte()) end)
  return value .. origin
end

-- A refused run records no start, so this stores its schedule in a mark: 'paused' if `pause` has
-- refused it, otherwise 'schedule', unless a start of this occurrence has that schedule.
local function mark_refusal(starts, pause)
  if not pause and starts:find(SCHEDULE, 1, true) then return end

  local record, name, value = redis.pcall('GET', RECORD_KEY), 'schedule', SCHEDULE
  if pause then
    name = 'paused'
    value = paused_mark(record, pause)
  end
  local text = value and with_mark(record, name, TOKEN:match('%d+$'), value)
  if text then write_record(text) end
end

-- Earlier releases have stored these keys with an expiry. PERSIST would need another permission.
local function remove_expiry(has_archive)
  local function expires(ttl) return not is_error(ttl) and ttl >= 0 end
  if expires(redis.pcall('PTTL', RECORD_KEY)) then write_record(redis.call('GET', RECORD_KEY)) end
  if has_archive and expires(redis.pcall('PTTL', ARCHIVE_KEY)) then
    write_archive(redis.call('GET', ARCHIVE_KEY))
  end
end

-- If KEY and {KEY} share this record, the first of them to run marks it as its own. The other is
-- refused, because it would otherwise skip occurrences that it has never run.
if OWNER ~= '' then
  local text, other = with_mark(redis.pcall('GET', RECORD_KEY), 'owner', '0', OWNER)
  if other then return {SHARED_RECORD} end
  if text then redis.pcall('SET', RECORD_KEY, text) end
end

local stored = read_occurrence()
local is_refused = stored.invalid or is_finished(stored.starts)
local reply, previous = acquire('', is_refused and {FINISHED})
if stored.invalid then return stored.invalid end
if is_error(reply) then return reply end

local zone = ''
if SCHEDULE ~= '' then
  local pattern = ' %[schedule=[^;%[]*;zone=([^;]*);'
  zone = stored.starts:match(pattern) or stored.record:match(pattern) or ''
end

local evicted = ''
if reply[1] == OK and START ~= '' then
  evicted = record_start(stored)
  if is_error(evicted) then return evicted end
else
  remove_expiry(stored.archive)
  if SCHEDULE ~= '' and reply[1] ~= OK then
    mark_refusal(stored.starts, reply.paused and reply[3])
  end
end

if reply[1] ~= OK and USES_HISTORY then previous = previous_run('', read_history('')) end
-- Reads the server's time for a scheduled run. An error is ignored, because TIME is optional.
local time = SCHEDULE ~= '' and redis.pcall('TIME')
local seconds = ''
if time and not is_error(time) then seconds = ('%.0f'):format(tonumber(time[1])) end

for _, value in ipairs({stored.starts, previous or '', seconds, evicted, zone}) do
  reply[#reply + 1] = value
end
return reply
