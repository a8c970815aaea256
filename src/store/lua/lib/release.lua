--#include lib/common.lua
--#include lib/history.lua

-- luacheck: read globals LOCK_KEY TOKEN KEEP_MS RESULT
-- KEEP_MS: what to do with the lock key. '' deletes it, 'all' leaves it unchanged, and a number
--   retains it for that many ms, with '+' appended to the token to mark the run as finished.
-- RESULT: the argument of record_run(), or '' if the history is not to be accessed.

-- Releases the lock if its key holds TOKEN, and records the end of the run. Also deletes the key
-- if it holds `reservation` (optional). Returns three values:
--   an error, {OK}, {HELD} (also if the key is not a string) or {NOT_FOUND};
--   the reply to GET;
--   a true value if the key was deleted.
local function release(reservation)
  local holder = redis.pcall('GET', LOCK_KEY)
  if is_error(holder) and not is_wrong_type(holder) then return holder end

  local code, deleted = holder == TOKEN and OK or NOT_FOUND, false
  if holder == TOKEN and KEEP_MS ~= '' then
    if KEEP_MS ~= 'all' then
      -- PEXPIRE comes first: once a script has written, it may use SET even when memory is full.
      local reply = redis.pcall('PEXPIRE', LOCK_KEY, KEEP_MS)
      if is_error(reply) then return reply end
      redis.pcall('SET', LOCK_KEY, holder .. '+', 'PX', KEEP_MS)
    end
  elseif holder == TOKEN or reservation and holder == reservation then
    deleted = redis.pcall('DEL', LOCK_KEY)
    if is_error(deleted) then return deleted end
  elseif holder then
    code = HELD
  end

  if RESULT ~= '' then record_run(RESULT) end
  return {code}, holder, deleted
end
