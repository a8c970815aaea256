--#include lib/common.lua
--#include lib/history.lua
--#include lib/pause.lua

-- luacheck: read globals LOCK_KEY HISTORY_KEY FENCE_KEY PAUSE_KEY TOKEN TTL_MS MIN_FENCE
-- luacheck: read globals MIN_UPTIME PAUSE_CHECK USES_HISTORY
-- MIN_UPTIME: in seconds. With '0', INFO only identifies the server; with '', it is not sent.
-- PAUSE_CHECK: only 'read' reads PAUSE_KEY. 'migrating' refuses a free lock instead, and 'granted'
--   means that the run already holds the lease.

-- 2^53 - 1, the limit for exact integers in a Lua number, which is a double.
local MAX_FENCE = 9007199254740991

-- Returns the server's run_id ('' if unknown, '-' if INFO is denied) and its uptime, if known.
local function server_info()
  if MIN_UPTIME == '' then return '' end
  local info = redis.pcall('INFO', 'server')
  if is_error(info) then return '-' end
  return info:match('run_id:(%w+)') or '', tonumber(info:match('uptime_in_seconds:(-?%d+)') or '')
end

-- Whether `holder`, a token of the same run, is from a later attempt or is marked as finished.
local function is_superseded_by(holder)
  local attempt = tonumber(holder:match('^%x+%.(%d+)') or '')
  return holder:sub(-1) == '+' or attempt and attempt > tonumber(TOKEN:match('%.(%d+)') or 0)
end

-- Returns 'CLOCK ENTRY' for the last other run of `slot` in the history `text`, or nil.
local function previous_run(slot, text, clock)
  for entry, id, its_slot in (text or ''):gmatch('\n((%x+)%.%d+(#?%d*)[^\n]*)') do
    if its_slot == slot and id ~= TOKEN:sub(1, #id) then
      return ('%.0f %s'):format(clock, entry)
    end
  end
end

-- Sets the lock key if it is free or belongs to this run. `slot` is the suffix for the history.
-- Returns an error or one of:
--   {OK, fencing token, server}, and previous_run() as a second value
--   {HELD, PTTL, holder ('' if the key is not a string), server}
--   {HELD, PTTL, pause, server, paused = true}, whether or not the lock is held
--   {STALE_ATTEMPT}
--   {INVALID_COUNTER}
--   {BELOW_MIN_UPTIME, uptime in seconds}
--   `refusal`, if it is given and the key would otherwise be acquired
local function acquire(slot, refusal)
  local server, uptime = server_info()
  local holder = redis.pcall('GET', LOCK_KEY)
  if is_wrong_type(holder) then holder = '' end
  if is_error(holder) then return holder end

  local pause = PAUSE_CHECK == 'read' and redis.pcall('GET', PAUSE_KEY)
  if is_error(pause) and not is_wrong_type(pause) then return pause end
  pause = is_pause(pause)
    and {HELD, redis.call('PTTL', PAUSE_KEY), pause:sub(1, MAX_HOLDER_BYTES), server, paused = true}
  refusal = pause or refusal

  local run = TOKEN:match('^%x+%.')
  -- A lock that is reserved for this run (RUNID.0) counts as free; see notify.lua.
  if holder == run .. '0' then holder = false end
  -- A lease holder overwrites a pause copied into the lock key. The pause key still applies.
  if PAUSE_CHECK == 'granted' and is_pause(holder) then holder = false end
  if holder then
    if holder:sub(1, #run) ~= run then
      return pause or {HELD, redis.call('PTTL', LOCK_KEY), holder:sub(1, MAX_HOLDER_BYTES), server}
    end
    if is_superseded_by(holder) then return {STALE_ATTEMPT} end
  end

  if uptime and MIN_UPTIME ~= '0' and uptime < tonumber(MIN_UPTIME) then
    refusal = refusal or {BELOW_MIN_UPTIME, uptime}
  end
  -- When refusing, deletes the key of our earlier attempt, because the client will not release it.
  -- That key gives no right to the lock: a snapshot may have restored it over a contender's.
  if refusal and holder ~= TOKEN then
    if holder then redis.pcall('DEL', LOCK_KEY) end
    return refusal
  end
  if PAUSE_CHECK == 'migrating' then return {err = 'TRYAGAIN the hash slot is being migrated'} end

  local counter = redis.pcall('GET', FENCE_KEY)
  if is_wrong_type(counter) then return {INVALID_COUNTER} end
  if is_error(counter) then return counter end
  counter = tonumber(counter or '0')
  if not (counter and counter >= 0 and counter < MAX_FENCE) then return {INVALID_COUNTER} end
  local fence = ('%.0f'):format(math.max(counter + 1, tonumber(MIN_FENCE)))

  -- record_run() ignores errors, and Dragonfly denies a key only when the script accesses it.
  local recorded = USES_HISTORY and redis.pcall('GET', HISTORY_KEY)
  if is_error(recorded) and not is_wrong_type(recorded) then return recorded end

  -- Write the counter first: if the server is out of memory, nothing is acquired.
  local reply = redis.pcall('SET', FENCE_KEY, fence)
  if is_error(reply) then return reply end
  reply = redis.pcall('SET', LOCK_KEY, TOKEN, 'PX', TTL_MS)
  if is_error(reply) then return reply end

  if not USES_HISTORY then return {OK, fence, server} end
  return {OK, fence, server}, previous_run(slot, record_run('- running', slot, fence))
end
