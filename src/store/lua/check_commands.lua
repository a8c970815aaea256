-- For --check: runs the commands that the other scripts need on scratch keys, then deletes the
-- keys. Returns CHANNEL, followed by the name and the error text of each command that failed.
--#include lib/common.lua

local LOCK_KEY = KEYS[1]
local FENCE_KEY = KEYS[2]
-- Optional, because a run can do without it.
local QUEUE_KEY = KEYS[3]
local CHANNEL = ARGV[1]

local TTL_MS = 1000

local report = {CHANNEL}
local function try(command, ...)
  local reply = redis.pcall(command, ...)
  if not is_error(reply) then return end
  report[#report + 1] = command
  -- Removes the '-' that starts an error in the protocol, which Dragonfly keeps.
  report[#report + 1] = reply.err:match('^%-?(.*)')
end

for _, key in ipairs({LOCK_KEY, FENCE_KEY}) do
  try('get', key)
  try('set', key, '', 'PX', TTL_MS)
end
try('pttl', LOCK_KEY)
try('pexpire', LOCK_KEY, TTL_MS)

if QUEUE_KEY then
  try('zadd', QUEUE_KEY, 1, 'x')
  try('zrange', QUEUE_KEY, 0, 0)
  try('zrank', QUEUE_KEY, 'x')
  try('zrem', QUEUE_KEY, 'x')
  redis.pcall('del', QUEUE_KEY)
end
try('publish', CHANNEL, '')

try('del', LOCK_KEY)
redis.pcall('del', FENCE_KEY)
return report
