-- Acquires a lock for an occurrence, and records START if that succeeds. Returns an error,
-- {INVALID_RECORD}, {INVALID_ARCHIVE}, {SHARED_RECORD}, or {FINISHED} or a reply of acquire() with
-- four more values:
--   the starts of the occurrence
--   previous_run(), or ''
--   the server's time in seconds since the epoch, or ''
--   the result of record_start(), or ''
--#include lib/common.lua
--#include lib/history.lua
--#include lib/acquire.lua
--#include lib/record.lua
--#include lib/occurrence.lua
--#include lib/marks.lua

-- The lock is not acquired after this many starts by other runs. '0' means no limit, and with
-- '-1' the lock is never acquired.
local LIMIT = ARGV[7]
-- With --schedule: the part of this run's StartDetails that it determines. This also requests the
-- server's time. Otherwise absent or ''.
local schedule = ARGV[8] ~= '' and ARGV[8]
-- Present if the locks KEY and {KEY}, which have the same record, can both exist. It tells them
-- apart.
local OWNER = ARGV[9]

local function is_finished(starts)
  local own_run, count = TOKEN:match('^%x+'), 0
  for start in starts:gmatch('[^\t]+') do
    local state, run = parse_start(start)
    if state == 'success' then return true end
    if state ~= 'cancelled' and run ~= own_run then count = count + 1 end
  end
  return LIMIT ~= '0' and count >= tonumber(LIMIT)
end

-- A run that does not acquire the lock records no start. It leaves a mark if the record would
-- otherwise lack its schedule, or the pause that has prevented the occurrence.
local function mark_refusal(starts, paused)
  if not paused and starts:find(schedule, 1, true) then return end
  local name = paused and 'paused' or 'schedule'
  local text = with_mark(redis.pcall('GET', RECORD_KEY), name, TOKEN:match('%d+$'), schedule)
  if text then redis.pcall('SET', RECORD_KEY, text, 'PX', RECORD_TTL_MS) end
end

-- The first of the two locks marks the record as its own. The other is refused, because it would
-- otherwise skip occurrences that it has never run.
if OWNER then
  local text, other = with_mark(redis.pcall('GET', RECORD_KEY), 'owner', '0', OWNER)
  if other then return {SHARED_RECORD} end
  if text then redis.pcall('SET', RECORD_KEY, text, 'PX', RECORD_TTL_MS) end
end

local stored = read_occurrence()
local reply, previous = acquire('', (stored.invalid or is_finished(stored.starts)) and {FINISHED})
if stored.invalid then return stored.invalid end
if is_error(reply) then return reply end
local evicted = ''
if reply[1] == OK and START ~= '' then
  evicted = record_start(stored)
  if is_error(evicted) then return evicted end
else
  redis.pcall('PEXPIRE', RECORD_KEY, RECORD_TTL_MS)
  if stored.archive then redis.pcall('PEXPIRE', ARCHIVE_KEY, RECORD_TTL_MS) end
  if schedule and reply[1] ~= OK then mark_refusal(stored.starts, reply.paused) end
end
if reply[1] ~= OK and HISTORY_KEY ~= LOCK_KEY then previous = previous_run('', read_history('')) end
-- The permission for TIME is optional.
local time = schedule and redis.pcall('TIME')
time = time and not is_error(time) and ('%.0f'):format(tonumber(time[1]))
for _, value in ipairs({stored.starts, previous or '', time or '', evicted}) do
  reply[#reply + 1] = value
end
return reply
