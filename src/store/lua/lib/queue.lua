--#include lib/common.lua

-- luacheck: read globals FENCE_KEY QUEUE_KEY RUN_ID SCORE
-- SCORE: this run's position (sorted set score) from an earlier request, or '0' to join at the end.

-- The queue expires this long after the last join; more than a waiter's longest polling interval.
local QUEUE_TTL_MS = 180000

local try = redis.pcall

-- Adds this run to the queue. `ttl` and `holder` describe the lock. Returns one of:
--   {ttl, holder, score, number of waiters ahead, ''}
--   {ttl, holder, '0', 0, error text}
local function enqueue(ttl, holder)
  holder = holder:sub(1, MAX_HOLDER_BYTES)
  local score = SCORE
  if score == '0' then
    local last = try('ZRANGE', QUEUE_KEY, -1, -1, 'WITHSCORES')[2] or 0
    score = math.max(tonumber(try('GET', FENCE_KEY)) or 0, tonumber(last) + 1)
    if not (score >= 1 and score < 2^53) then score = 1 end
    score = ('%.0f'):format(score)
  end

  local err = is_error(try('ZADD', QUEUE_KEY, score, RUN_ID))
    or is_error(try('PEXPIRE', QUEUE_KEY, QUEUE_TTL_MS))
    -- Tests whether a release will be permitted to publish; nobody subscribes to this channel.
    or is_error(try('PUBLISH', QUEUE_KEY, ''))
  local rank = try('ZRANK', QUEUE_KEY, RUN_ID)
  err = err or is_error(rank)
  if err then return {ttl, holder, '0', 0, err} end
  return {ttl, holder, score, rank, ''}
end
