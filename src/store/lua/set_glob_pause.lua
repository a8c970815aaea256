-- Stores or ends the pause of a glob, and keeps the other pauses; see "Pause" in store/README.md.
-- Returns an error, {HELD} if the key holds anything else, or {CODE, PTTL, GLOB, PAUSE} with the
-- pause that now ends last. These three are omitted if none is left. CODE is OK if a pause was
-- stored or ended, otherwise NOT_FOUND.
--#include lib/common.lua
--#include lib/pause.lua

-- The pause key or the lock key.
local TARGET_KEY = KEYS[1]
-- Not empty, and without whitespace.
local GLOB = ARGV[1]
local NOW_MS = ARGV[2]
-- Absent to end the pause of GLOB or, if the key has no line for GLOB, those of all globs.
local PAUSE = ARGV[3]
-- -1 for a pause without an end.
local TTL_MS = ARGV[4]

-- The END of a pause without an end: 2^53 - 1.
local NEVER = 9007199254740991
local MAX_LINES = 16

local now = tonumber(NOW_MS)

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
  return pauses
end

-- Formats the sorted `pauses`. Beyond MAX_LINES, the pauses of globs that end first are dropped.
local function format(pauses)
  local first = pauses[1].text
  local head, since = first:match('^(.*:)(.*)$')
  local lines = {head .. ('0'):rep(math.max(MAX_HOLDER_BYTES - #first, 0)) .. since}
  local has_glob = false
  for i, pause in ipairs(pauses) do
    local ends = pause.ends > now and pause.ends or 0
    has_glob = has_glob or ends > 0 and pause.glob ~= ''
    if i <= MAX_LINES or pause.glob == '' then
      lines[#lines + 1] = ('%.0f %s %s'):format(ends, pause.glob, pause.text)
    end
  end
  return has_glob and table.concat(lines, '\n') or first
end

local old = redis.pcall('GET', TARGET_KEY)
if is_error(old) and not is_wrong_type(old) then return old end
if old and not is_pause(old) then return {HELD} end

local pauses = old and parse(old) or {}
local own
for i, pause in ipairs(pauses) do
  if pause.glob == GLOB then own = i end
end

local code = NOT_FOUND
if PAUSE then
  pauses[own or #pauses + 1] = {ends = end_after(tonumber(TTL_MS)), glob = GLOB, text = PAUSE}
  code = OK
else
  for i, pause in ipairs(pauses) do
    local is_selected = i == own or not own
    if is_selected and pause.glob ~= '' and pause.ends > now then
      pause.ends = 0
      code = OK
    end
  end
end

table.sort(pauses, function(a, b)
  if a.ends == b.ends then return a.glob < b.glob end
  return a.ends > b.ends
end)
local last = pauses[1]
local ttl = last and last.ends - now or 0
local reply
if code == OK and ttl <= 0 then
  reply = redis.pcall('DEL', TARGET_KEY)
elseif code == OK and last.ends == NEVER then
  reply = redis.pcall('SET', TARGET_KEY, format(pauses))
elseif code == OK then
  reply = redis.pcall('SET', TARGET_KEY, format(pauses), 'PX', ('%.0f'):format(ttl))
end
if is_error(reply) then return reply end
if ttl <= 0 then return {code} end
return {code, last.ends == NEVER and -1 or ttl, last.glob, last.text:sub(1, MAX_HOLDER_BYTES)}
