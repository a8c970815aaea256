-- Adds, extends or ends a pause; see "Pause" in store/README.md. Returns an error, {HELD} if the
-- key holds anything else, {TOO_MANY_PAUSES, MAX_PAUSES}, or {CODE, PAUSES, EARLIER}:
--   CODE     NOT_FOUND if there was no pause to end, otherwise OK
--   PAUSES   the pauses that the key now has, the longest first; see describe_pauses()
--   EARLIER  the pauses that were ended, or else the user's previous one of GLOB, in the same form

-- luacheck: ignore 211/[%u_]+
local TARGET_KEY = KEYS[1]
local NOW_MS = ARGV[1]
-- 'add' stores PAUSE, unless the previous pause of its user and GLOB lasts as long. 'end' ends the
-- pauses of that user, and 'end_all' those of all users: the ones of GLOB or, if it is empty, all.
local ACTION = ARGV[2]
-- The encoded glob; '' for the job's name.
local GLOB = ARGV[3]
local PAUSE = ARGV[4]
-- For 'add', how long PAUSE lasts; -1 if it has no end.
local TTL_MS = ARGV[5]

--#include lib/common.lua
--#include lib/pause_list.lua

-- How many pauses by name a job can have at once, and how many by glob.
local MAX_PAUSES = 16

local adds = ACTION == 'add'

local function user_of(text)
  return text:match(' %[([^:]*)') or ''
end

local function is_selected(pause)
  if pause.glob ~= GLOB and (adds or GLOB ~= '') then return false end
  return ACTION == 'end_all' or user_of(pause.text) == user_of(PAUSE)
end

local function format(pauses)
  local first = pauses[1].text
  if #pauses == 1 and pauses[1].glob == '' then return first end

  local head, since = first:match('^(.*:)(.*)$')
  local lines = {head .. ('0'):rep(math.max(MAX_HOLDER_BYTES - #first, 0)) .. since}
  for i, pause in ipairs(pauses) do
    lines[i + 1] = ('%.0f %s %s'):format(pause.ends, pause.glob, pause.text)
  end
  return table.concat(lines, '\n')
end

local failure, stored = read_pauses()
if failure then return failure end

local pauses, earlier, same_kind = {}, {}, 0
for _, pause in ipairs(stored) do
  if is_selected(pause) then
    earlier[#earlier + 1] = pause
  else
    pauses[#pauses + 1] = pause
    if (pause.glob == '') == (GLOB == '') then same_kind = same_kind + 1 end
  end
end

if adds then
  if same_kind >= MAX_PAUSES then return {TOO_MANY_PAUSES, MAX_PAUSES} end
  local pause = {ends = end_after(tonumber(TTL_MS)), glob = GLOB, text = PAUSE}
  if earlier[1] and earlier[1].ends >= pause.ends then pause = earlier[1] end
  pauses[#pauses + 1] = pause
end

table.sort(pauses, function(a, b)
  if a.ends ~= b.ends then return a.ends > b.ends end
  if a.glob ~= b.glob then return a.glob < b.glob end
  return a.text < b.text
end)

local result = {OK, describe_pauses(pauses), describe_pauses(earlier)}
if not adds and #earlier == 0 then
  result[1] = NOT_FOUND
  return result
end

-- A pause must end even when memory is full. SET is then allowed only after another write.
local ttl = pauses[1] and pauses[1].ends - now or 0
if not adds and ttl > 0 then
  redis.pcall('PEXPIRE', TARGET_KEY, ('%.0f'):format(stored[1].ends - now))
end

-- Even an unchanged value is written, so that a repeated --pause waits for the replicas again.
local reply
if ttl <= 0 then
  reply = redis.pcall('DEL', TARGET_KEY)
elseif pauses[1].ends == NEVER then
  reply = redis.pcall('SET', TARGET_KEY, format(pauses))
else
  reply = redis.pcall('SET', TARGET_KEY, format(pauses), 'PX', ('%.0f'):format(ttl))
end
return is_error(reply) and reply or result
