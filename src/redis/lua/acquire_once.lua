-- Acquires a lock for an occurrence, and records START if that succeeds. Returns an error,
-- {INVALID_RECORD}, or {FINISHED} or a reply of acquire() with the occurrence's starts appended.
--#include lib/common.lua
--#include lib/history.lua
--#include lib/acquire.lua
--#include lib/occurrence.lua

-- The lock is not acquired after this many starts by other runs. '0' means no limit.
local LIMIT = ARGV[7]

local function is_finished(starts)
  local own_run, count = TOKEN:match('^%x+'), 0
  for start in starts:gmatch('[^\t]+') do
    local state, run = parse_start(start)
    if state == 'success' then return true end
    if state ~= 'cancelled' and run ~= own_run then count = count + 1 end
  end
  return LIMIT ~= '0' and count >= tonumber(LIMIT)
end

local starts, others = read_record()
local reply = acquire('', (not starts or is_finished(starts)) and {FINISHED})
if not starts then return {INVALID_RECORD} end
if is_error(reply) then return reply end
if reply[1] == OK and START ~= '' then
  starts = record_start(starts, others)
else
  redis.pcall('PEXPIRE', RECORD_KEY, RECORD_TTL_MS)
end
reply[#reply + 1] = starts
return reply
