--#include lib/common.lua
--#include lib/history.lua

local LOCK_KEY = KEYS[1]
-- KEYS[2] is HISTORY_KEY, or LOCK_KEY again if no history is kept. ARGV[1] is TOKEN.
-- What to do with the lock key: '' deletes it, 'all' leaves it unchanged, and a number retains it
-- for that many ms, with '+' appended to the token to mark the run as finished.
local KEEP_MS = ARGV[2]
-- 'DURATION OUTCOME' for the history, or '' if COMMAND did not run; see record_run().
local RESULT = ARGV[3]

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
  if HISTORY_KEY ~= LOCK_KEY then record_run(RESULT) end
  return {code}, holder, deleted
end
