-- A longer value is not a pause. This exceeds the size of the 33 lines that ../set_pause.lua keeps.
local MAX_PAUSE_BYTES = 131072

-- Whether `reply`, a result of redis.pcall('GET', ...), is a pause; see store/README.md.
local function is_pause(reply)
  return type(reply) == 'string' and #reply <= MAX_PAUSE_BYTES
    and reply:find('^paused by%s.+:%d+:%d+$')
end
