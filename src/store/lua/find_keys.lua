-- Returns an error or the positions in KEYS of the keys that exist. Some services bill each command
-- of a script, so it uses one MGET. That permission is optional, and PTTL is the fallback.
--#include lib/common.lua

-- `unpack` is a global in Lua 5.1, and `table.unpack` in Lua 5.4.
-- luacheck: read globals table.unpack
local values = redis.pcall('MGET', (table.unpack or unpack)(KEYS))
local found = {}
for i = 1, #KEYS do
  local exists = values[i]
  if is_error(values) then exists = redis.call('PTTL', KEYS[i]) ~= PTTL_NO_KEY end
  if exists then found[#found + 1] = i end
end
return found
