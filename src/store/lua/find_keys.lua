-- Returns an error or the positions in KEYS of the keys that exist.
--#include lib/common.lua

local found = {}
for i = 1, #KEYS do
  if redis.call('PTTL', KEYS[i]) ~= PTTL_NO_KEY then found[#found + 1] = i end
end
return found
