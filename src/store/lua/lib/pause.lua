-- Whether `reply`, a result of redis.pcall('GET', ...), is a pause; see store/pause.h.
local function is_pause(reply)
  return type(reply) == 'string' and reply:find('^paused by%s.+:%d+:%d+$')
end
