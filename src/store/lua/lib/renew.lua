--#include lib/common.lua

-- luacheck: read globals LOCK_KEY FENCE_KEY TOKEN FENCE
-- FENCE: the least value for the fencing counter, or '0' if FENCE_KEY is not to be accessed.

-- Raises the counter to FENCE. Returns false after any error, which does not fail the renewal.
local function raise_counter()
  local counter = redis.pcall('GET', FENCE_KEY)
  counter = not is_error(counter) and tonumber(counter or '0')
  if not counter then return false end
  return counter >= tonumber(FENCE) or not is_error(redis.pcall('SET', FENCE_KEY, FENCE))
end

-- Sets the TTL of the lock key to `ttl` ms if it holds TOKEN. Returns an error or one of:
--   {OK, 1 if the fencing counter is now at least FENCE, otherwise 0}
--   {HELD, PTTL, holder}
--   {WRONG_TYPE}
--   {NOT_FOUND}
local function renew(ttl)
  local holder = redis.pcall('GET', LOCK_KEY)
  if is_wrong_type(holder) then return {WRONG_TYPE} end
  if is_error(holder) then return holder end
  if not holder then return {NOT_FOUND} end
  if holder ~= TOKEN then
    return {HELD, redis.call('PTTL', LOCK_KEY), holder:sub(1, MAX_HOLDER_BYTES)}
  end

  -- PEXPIRE comes first: once a script has written, it may use SET even when memory is full.
  local reply = redis.pcall('PEXPIRE', LOCK_KEY, ttl)
  if is_error(reply) then return reply end
  return {OK, FENCE ~= '0' and raise_counter() and 1 or 0}
end
