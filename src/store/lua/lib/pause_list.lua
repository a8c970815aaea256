-- Reads all pauses in a key; see "Pause" in store/README.md.
--#include lib/common.lua
--#include lib/pause.lua

-- luacheck: read globals TARGET_KEY NOW_MS
-- TARGET_KEY: the pause key or the lock key.
-- NOW_MS: the client's time, for a user who may not read the server's.

-- The stored end time of a pause that has no end: 2^53 - 1.
local NEVER = 9007199254740991

local time = redis.pcall('TIME')
local now = tonumber(NOW_MS)
if not is_error(time) then now = tonumber(time[1]) * 1000 + math.floor(tonumber(time[2]) / 1000) end

local function end_after(ttl)
  return ttl < 0 and NEVER or now + ttl
end

-- Returns the pauses in `value` that have not ended, the longest first. That one ends when the key
-- expires, so all ends are shifted by the same amount onto the scale of `now`. If it is infinite,
-- the stored ends are used as they are.
local function parse_pauses(value)
  local expiry = end_after(redis.call('PTTL', TARGET_KEY))
  local pauses, shift = {}, 0
  for stored, glob, text in value:sub(MAX_HOLDER_BYTES + 1):gmatch('\n(%d+) (%S*) ([^\n]+)') do
    local ends = tonumber(stored)
    if #pauses == 0 then
      if expiry < NEVER and ends < NEVER then shift = expiry - ends end
      ends = expiry
    elseif ends < NEVER then
      ends = ends + shift
    end
    if #pauses == 0 or ends > now then
      pauses[#pauses + 1] = {ends = ends, glob = glob, text = text}
    end
  end

  pauses[1] = pauses[1] or {ends = expiry, glob = '', text = value}
  return pauses
end

-- Converts `pauses` for a reply: each becomes {PTTL, GLOB, PAUSE}.
local function describe_pauses(pauses)
  local described = {}
  for i, pause in ipairs(pauses) do
    local ttl = pause.ends == NEVER and -1 or pause.ends - now
    described[i] = {ttl, pause.glob, pause.text:sub(1, MAX_HOLDER_BYTES)}
  end
  return described
end

-- Returns an error, {HELD} if the key holds something other than a pause, or else nil and the
-- result of parse_pauses().
local function read_pauses()
  local value = redis.pcall('GET', TARGET_KEY)
  if is_error(value) and not is_wrong_type(value) then return value end
  if value and not is_pause(value) then return {HELD} end
  return nil, value and parse_pauses(value) or {}
end
