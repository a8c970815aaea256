-- Adds, extends or ends a pause; see "Pause" in store/README.md. Returns an error, {HELD} if the
-- key holds anything else, {TOO_MANY_PAUSES, MAX_GLOBS}, or {CODE, LAST, EARLIER...}:
--   CODE     NOT_FOUND if there was no pause to end, otherwise OK
--   LAST     the pause that now ends last, as {PTTL, GLOB, PAUSE}; {} if none is left
--   EARLIER  each pause that was ended, or else the previous one of GLOB, in the same form
--#include lib/common.lua
--#include lib/pause.lua

-- The pause key or the lock key.
local TARGET_KEY = KEYS[1]
-- The encoded glob; '' for the pause by name.
local GLOB = ARGV[1]
-- The client's time, for a user who may not read the server's.
local NOW_MS = ARGV[2]
-- The pause to store for GLOB, unless its previous one lasts as long. If absent, ends the pause of
-- GLOB or, if it has no line, those of all globs; an empty GLOB then ends every pause.
local PAUSE = ARGV[3]
-- How long PAUSE lasts; -1 if it has no end.
local TTL_MS = ARGV[4]

-- The stored end time of a pause that has no end: 2^53 - 1.
local NEVER = 9007199254740991
-- How many pauses by glob a job can have at once.
local MAX_GLOBS = 16

local time = redis.pcall('TIME')
local now = tonumber(NOW_MS)
if not is_error(time) then now = tonumber(time[1]) * 1000 + math.floor(tonumber(time[2]) / 1000) end

local function end_after(ttl)
  return ttl < 0 and NEVER or now + ttl
end

-- Returns the pauses in `value`. The first ends when the key expires, so all ends are shifted by
-- the same amount onto the scale of `now`. If it is infinite, the stored ends are used as they are.
local function parse(value)
  local expiry = end_after(redis.call('PTTL', TARGET_KEY))
  local pauses, shift = {}, 0
  for ends, glob, text in value:sub(MAX_HOLDER_BYTES + 1):gmatch('\n(%d+) (%S*) ([^\n]+)') do
    ends = tonumber(ends)
    if #pauses == 0 and expiry < NEVER and ends < NEVER then shift = expiry - ends end
    pauses[#pauses + 1] = {ends = ends < NEVER and ends + shift or NEVER, glob = glob, text = text}
  end

  if #pauses == 0 then return {{ends = expiry, glob = '', text = value}} end
  pauses[1].ends = expiry
  return pauses
end

local function describe(pause)
  local ttl = pause.ends == NEVER and -1 or pause.ends - now
  return {ttl, pause.glob, pause.text:sub(1, MAX_HOLDER_BYTES)}
end

-- Formats the sorted `pauses`. Those of globs beyond MAX_GLOBS have ended, and are dropped.
local function format(pauses)
  local first = pauses[1].text
  local head, since = first:match('^(.*:)(.*)$')
  local lines = {head .. ('0'):rep(math.max(MAX_HOLDER_BYTES - #first, 0)) .. since}

  local has_glob, globs = false, 0
  for _, pause in ipairs(pauses) do
    local ends = pause.ends > now and pause.ends or 0
    if pause.glob ~= '' then globs = globs + 1 end
    has_glob = has_glob or ends > 0 and pause.glob ~= ''
    if globs <= MAX_GLOBS or pause.glob == '' then
      lines[#lines + 1] = ('%.0f %s %s'):format(ends, pause.glob, pause.text)
    end
  end
  return has_glob and table.concat(lines, '\n') or first
end

local old = redis.pcall('GET', TARGET_KEY)
if is_error(old) and not is_wrong_type(old) then return old end
if old and not is_pause(old) then return {HELD} end

local pauses = old and parse(old) or {}
local old_ttl = old and pauses[1].ends - now
local own
local other_globs = 0
for i, pause in ipairs(pauses) do
  if pause.glob == GLOB then
    own = i
  elseif pause.glob ~= '' and pause.ends > now then
    other_globs = other_globs + 1
  end
end

local result = {NOT_FOUND, {}}
if PAUSE then
  if GLOB ~= '' and other_globs >= MAX_GLOBS then return {TOO_MANY_PAUSES, MAX_GLOBS} end
  result[1] = OK

  local earlier, ends = own and pauses[own], end_after(tonumber(TTL_MS))
  if earlier and earlier.ends > now then result[3] = describe(earlier) end
  if not earlier or earlier.ends < ends then
    pauses[own or #pauses + 1] = {ends = ends, glob = GLOB, text = PAUSE}
  end
else
  for i, pause in ipairs(pauses) do
    local is_selected = GLOB == '' or i == own or not own and pause.glob ~= ''
    if is_selected and pause.ends > now then
      result[1] = OK
      result[#result + 1] = describe(pause)
      pause.ends = 0
    end
  end
end

table.sort(pauses, function(a, b)
  if a.ends == b.ends then return a.glob < b.glob end
  return a.ends > b.ends
end)

local longest = pauses[1]
local ttl = longest and longest.ends - now or 0
if ttl > 0 then result[2] = describe(longest) end
if result[1] ~= OK then return result end

-- A pause must end even when memory is full. SET is then allowed only after another write.
if not PAUSE and ttl > 0 then redis.pcall('PEXPIRE', TARGET_KEY, ('%.0f'):format(old_ttl)) end

-- Even an unchanged value is written, so that a repeated --pause waits for the replicas again.
local reply
if ttl <= 0 then
  reply = redis.pcall('DEL', TARGET_KEY)
elseif longest.ends == NEVER then
  reply = redis.pcall('SET', TARGET_KEY, format(pauses))
else
  reply = redis.pcall('SET', TARGET_KEY, format(pauses), 'PX', ('%.0f'):format(ttl))
end
return is_error(reply) and reply or result
