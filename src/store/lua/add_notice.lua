-- Stores a notice (see store/README.md) in the record, and selects the run that reports it.
-- Returns an error, {INVALID_RECORD} or {OK, REPORTER, QUIET_UNTIL}. REPORTER is a run ID, or '-'
-- for nobody.

-- luacheck: ignore 211/[%u_]+
local RECORD_KEY = KEYS[1]
-- The run that becomes the reporter, unless an earlier notice has already named one.
local RUN_ID = ARGV[1]
-- The end of the quiet period, in seconds since the epoch. Until then CAUSE is not reported again.
local QUIET_UNTIL = ARGV[2]
local CAUSE = ARGV[3]
-- What is reported only once, such as an ID. With '-', only the latest notice for CAUSE is kept.
local SUBJECT = ARGV[4]
local TIME = ARGV[5]
local DETAILS = ARGV[6]
-- When the problem began. The quiet period of a notice from before that time does not apply.
local SINCE = ARGV[7]
local OCCURRENCE = ARGV[8]
local BLOCKING_RUN = ARGV[9]
-- Whether SUBJECT is reported again for another CAUSE; see store::OncePer.
local PER_CAUSE = ARGV[10] == '1'

--#include lib/common.lua
--#include lib/record.lua

local MAX_NOTICES = 20
-- A notice from more than this many seconds in the future has no quiet period. Otherwise a host
-- with a wrong clock would suppress all reports until its date.
local MAX_CLOCK_AHEAD = 3600

local id = '%00notices'
local text = redis.pcall('GET', RECORD_KEY)
if is_error(text) and not is_wrong_type(text) then return text end
local notices, others = split_record(text, id)
if not notices then return {INVALID_RECORD} end

-- Reports nothing if BLOCKING_RUN has since started OCCURRENCE. On a quorum, a run records its
-- start only after it has acquired the lock, so it first looks like other work.
local starts = split_record(text, OCCURRENCE) or ''
-- Only the run IDs are searched, because a host name can contain any text.
starts = starts:gsub('@[^\t]*', '')
-- A cancelled start does not count, because its run has not executed COMMAND.
starts = starts:gsub('cancelled [^\t]*', '')
if starts:find(' ' .. BLOCKING_RUN .. '.', 1, true) then return {OK, '-', '0'} end

-- Even an unchanged record is written, so that --remind finds a server that rejects writes.
local function store(record, run, quiet)
  local reply = write_record(record)
  return is_error(reply) and reply or {OK, run, quiet}
end

local kept, reporter, quiet_until, has_cause = {''}, RUN_ID, QUIET_UNTIL, false
-- Counts notices with and without a subject separately, so many skips do not displace the latter.
local counts = {[true] = 0, [false] = 0}
counts[SUBJECT == '-'] = 1
for notice in notices:gmatch('\t[^\t]+') do
  local run, quiet, cause, subject, time = notice:match('^[^@]*@(%S+) (%d+) (%S+) (%S+) (%d+)')
  local cause_matches = cause == CAUSE or not PER_CAUSE
  if subject == SUBJECT and subject ~= '-' and cause_matches then return store(text, run, quiet) end

  -- Only the latest notice with CAUSE decides.
  if cause == CAUSE and not has_cause then
    has_cause = true
    local age = tonumber(TIME) - tonumber(time)
    local applies = tonumber(time) >= tonumber(SINCE) and age >= -MAX_CLOCK_AHEAD
    if applies and tonumber(TIME) < tonumber(quiet) then
      if SUBJECT == '-' then return store(text, run, quiet) end
      reporter = run
      quiet_until = quiet
    end
  end

  local is_lasting = subject == '-'
  if counts[is_lasting] < MAX_NOTICES and not (is_lasting and cause == CAUSE) then
    counts[is_lasting] = counts[is_lasting] + 1
    kept[#kept + 1] = notice
  end
end

local fields = {reporter, quiet_until, CAUSE, SUBJECT, TIME, DETAILS}
kept[1] = '\tcancelled 0.0@' .. table.concat(fields, ' ')
return store(header .. id .. table.concat(kept) .. '\n' .. others, reporter, quiet_until)
