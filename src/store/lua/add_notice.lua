-- Stores a notice (see store/README.md) in the record, and selects the run that reports it.
-- Returns an error, {INVALID_RECORD} or {OK, REPORTER}. REPORTER is a run ID, or '-' for nobody.
--#include lib/common.lua
--#include lib/record.lua

local RECORD_KEY = KEYS[1]
-- The ID of this run, or '-' to suppress CAUSE instead of reporting it.
local RUN_ID = ARGV[1]
-- In seconds since the epoch. Further notices with CAUSE are not reported before QUIET_UNTIL.
local QUIET_UNTIL = ARGV[2]
-- With a ':', as in 'schedule:HASH', SUBJECT is reported once per CAUSE; otherwise once in total.
local CAUSE = ARGV[3]
-- What is reported only once, such as an ID. With '-', only the latest notice for CAUSE is kept.
local SUBJECT = ARGV[4]
local TIME = ARGV[5]
local DETAILS = ARGV[6]
local OCCURRENCE = ARGV[7]

local MAX_NOTICES = 20

local id = '%00notices'
local text = redis.pcall('GET', RECORD_KEY)
if is_error(text) and not is_wrong_type(text) then return text end
local notices, others = split_record(text, id)
if not notices then return {INVALID_RECORD} end

-- Reports nothing if CAUSE is a run that has since started this occurrence. On a quorum, a run
-- records its start only after it has acquired the lock, so it first looks like other work.
local starts = split_record(text, OCCURRENCE) or ''
-- Only the run IDs are searched, because a host name can contain any text.
starts = starts:gsub('@[^\t]*', '')
if starts:find(' ' .. CAUSE .. '.', 1, true) then return {OK, '-'} end

local kept, reporter, quiet_until = {''}, RUN_ID, QUIET_UNTIL
for notice in notices:gmatch('\t[^\t]+') do
  local run, quiet, cause, subject = notice:match('@(%S+) (%d+) (%S+) (%S+)')
  local same_job = cause == CAUSE or not CAUSE:find(':', 1, true)
  if subject == SUBJECT and subject ~= '-' and same_job then return {OK, run} end
  if cause == CAUSE and RUN_ID ~= '-' and tonumber(TIME) < tonumber(quiet) then
    if run == '-' or SUBJECT == '-' then return {OK, run} end
    reporter = run
    quiet_until = quiet
  end
  if #kept < MAX_NOTICES and (cause ~= CAUSE or subject ~= '-') then kept[#kept + 1] = notice end
end
local fields = {reporter, quiet_until, CAUSE, SUBJECT, TIME, DETAILS}
kept[1] = '\tcancelled 0.0@' .. table.concat(fields, ' ')
-- PEXPIRE comes first: once a script has written, it may use SET even when memory is full.
redis.call('PEXPIRE', RECORD_KEY, RECORD_TTL_MS)
text = header .. id .. table.concat(kept) .. '\n' .. others
redis.call('SET', RECORD_KEY, text, 'PX', RECORD_TTL_MS)
return {OK, reporter}
