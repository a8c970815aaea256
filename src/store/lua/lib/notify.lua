--#include lib/common.lua
--#include lib/history.lua
--#include lib/release.lua

-- luacheck: read globals LOCK_KEY QUEUE_KEY TOKEN SLOT
-- SLOT: the slot to name in notifications: ':N', counted from 0, or '' for a lock without slots.

local RUN_ID_DIGITS = 32
local RESERVATION_MS = 200
local MAX_DEAD_WAITERS = 100000

local channel = QUEUE_KEY:gsub('waiters$', 'wake:')

-- Tells the second, third and eighth (or last) waiter to try after one, two and three turns,
-- because those before them may be suspended, or disconnected without the server having noticed.
local function notify_standbys()
  local waiters = redis.pcall('ZRANGE', QUEUE_KEY, 0, 7)
  local standbys = {waiters[2], waiters[3], waiters[4] and waiters[#waiters]}
  for turns = #standbys, 1, -1 do
    redis.pcall('PUBLISH', channel .. standbys[turns], turns .. SLOT)
  end
end

-- Dequeues waiters until one receives the notification. Returns its run ID, or nil.
local function notify_first()
  for _ = 1, MAX_DEAD_WAITERS do
    local waiter = redis.pcall('ZRANGE', QUEUE_KEY, 0, 0)[1]
    if not waiter then return end

    local removed = redis.pcall('ZREM', QUEUE_KEY, waiter)
    local receivers = redis.pcall('PUBLISH', channel .. waiter, '0' .. SLOT)
    if is_error(receivers) then return end
    if receivers > 0 then return waiter end
    -- If the ACL denies ZREM, every further round would find the same waiter, and block the server.
    if is_error(removed) then return end
  end
end

-- Releases a lock and leaves the wait queue. Unless another client holds the lock, it notifies the
-- next waiters, even if the key is retained, so that they learn when it expires. The reply is that
-- of release(), but {HELD, PTTL, holder} if the key holds another string.
local function release_and_notify()
  local run_id = TOKEN:sub(1, RUN_ID_DIGITS)
  local reply, holder, deleted = release(run_id .. '.0')
  if is_error(reply) then return reply end

  redis.pcall('ZREM', QUEUE_KEY, run_id)
  if reply[1] == HELD then
    if is_error(holder) then return reply end
    return {HELD, redis.call('PTTL', LOCK_KEY), holder:sub(1, MAX_HOLDER_BYTES)}
  end

  -- Notifies the backup waiters before the first, because Redis delivers the last message first.
  notify_standbys()
  local waiter = notify_first()
  -- Reserves the lock for the notified waiter, or the client nearest the server would always win.
  if waiter and deleted then redis.pcall('SET', LOCK_KEY, waiter .. '.0', 'PX', RESERVATION_MS) end
  return reply
end
