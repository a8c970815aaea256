-- Result codes, equal to ScriptCode in store/script_code.h.
local OK = 1
local HELD = 0
local WRONG_TYPE = -1
local NOT_FOUND = -2
local STALE_ATTEMPT = -3
local INVALID_COUNTER = -4
local BELOW_MIN_UPTIME = -5
local FINISHED = -6
local INVALID_RECORD = -7
local INVALID_ARCHIVE = -8
local SHARED_RECORD = -9
local NOT_RECORDED = -10
local TOO_MANY_PAUSES = -11

-- The reply of PTTL for a key that does not exist.
local PTTL_NO_KEY = -2
-- Other clients can store values of any size, so replies truncate them.
local MAX_HOLDER_BYTES = 512
-- A longer occurrence record or archive is invalid. Runs write at most 14 MB, and a client closes
-- the connection on a reply of more than 16 MiB.
local MAX_RECORD_BYTES = 15000000
-- A longer history is corrupt. Its entries start with ID_DIGITS of the run ID.
local MAX_HISTORY_BYTES = 2048
local ID_DIGITS = 8

-- Makes the server replicate the script's commands. One that replicates the script's text, such as
-- Redis 6 with `lua-replicate-commands no`, rejects a write after PTTL, INFO or TIME. Some servers
-- do not have the function.
pcall(redis.replicate_commands)

-- Returns the error text if `reply`, a result of redis.pcall(), is an error.
local function is_error(reply)
  return type(reply) == 'table' and reply.err
end

-- Whether `reply` is WRONGTYPE. Such a key belongs to another application and is never modified.
local function is_wrong_type(reply)
  return is_error(reply) and reply.err:find('WRONGTYPE')
end
