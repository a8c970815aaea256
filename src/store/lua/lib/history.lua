-- Updates the run history; see "History" in store/README.md. Creating long strings dominates the
-- run time, so the entries are not split into a table.
--#include lib/common.lua

-- luacheck: read globals HISTORY_KEY TOKEN

-- A history expires 90 days after its last update. Must equal kHistoryTtl in store/history.h.
local HISTORY_TTL_MS = 7776000000
local MAX_ENTRIES_BYTES = 1984
local MAX_ENTRIES = 20
local MAX_PROTECTED_ENTRIES = 10

-- Removes the least recently updated entry, but not that of a run that may still hold its slot.
-- Returns the other entries and the removed one.
local function evict(entries)
  local head, protected = entries, ''
  for _ = 0, MAX_PROTECTED_ENTRIES do
    local rest, last = head:match('^(.*\n)([^\n]+\n)$')
    if not rest then break end
    local slot = last:match('^%S+(#%d+ )%d+ %- running')
    if not slot or ('\n' .. rest):find('\n%S+' .. slot) then return rest .. protected, last end
    head = rest
    protected = last .. protected
  end

  local rest = entries:match('^(.*\n)[^\n]+\n$') or ''
  return rest, entries:sub(#rest + 1)
end

-- Evicts entries beyond the limits, but keeps the last failure. Returns the rest and its count.
local function trim(entries, count)
  local failure = ''
  local last = entries:match('^.*\n()%x+%.0[ #][^\n]*\n$')
  if last then
    failure = entries:sub(last)
    entries = entries:sub(1, last - 1)
    count = count - 1
  end

  while entries ~= '' and (count > MAX_ENTRIES or #entries + #failure > MAX_ENTRIES_BYTES) do
    local removed
    entries, removed = evict(entries)
    count = count - 1
    local outcome = removed:match('^%x+%.%S+ %d+ %S+ (%a+)') or 'running'
    if outcome ~= 'success' and outcome ~= 'running' then
      failure = removed:gsub('%.%d+', '.0', 1)
    end
  end

  return entries .. failure, count + (failure == '' and 0 or 1)
end

-- Estimates the current CLOCK if the key's TTL was removed or extended. It compares the hosts'
-- times (SINCE + DURATION) of this run and of the first entry. Returns 0 if there is no entry.
local function estimate_clock(text, result)
  local at, took, since = text:match('\n%S+ (%d+) (%d*)[^\n]*:(%d+)\n')
  if not at then return 0 end
  local seconds = tonumber(TOKEN:match(':(%d+)$') or 0) - tonumber(since)
  return tonumber(at) + seconds * 1000 + tonumber(result:match('^%d+') or 0) - (tonumber(took) or 0)
end

-- Returns the text, the current CLOCK, FENCE, SUCCESS, COUNT and the position of the first entry;
-- nothing if the history cannot be read. `result` is as for record_run().
local function read_history(result)
  local text = redis.pcall('GET', HISTORY_KEY) or ''
  if is_error(text) then return end

  local clock, max_fence, success, count, offset = text:match('^(%d+) (%d+) (%d+) (%d+)\n()')
  -- Treats a missing or corrupt history as empty, so that the next write replaces it.
  if not clock or #text > MAX_HISTORY_BYTES then return '', 1, 0, 0, 0, 1 end

  local ttl = redis.pcall('PTTL', HISTORY_KEY)
  if is_error(ttl) then return end
  if ttl < 0 or ttl > HISTORY_TTL_MS then
    clock = math.max(tonumber(clock), estimate_clock(text, result))
  else
    clock = tonumber(clock) + HISTORY_TTL_MS - ttl
  end
  return text, clock, tonumber(max_fence), tonumber(success), tonumber(count), offset
end

-- Adds or replaces this run's entry. `result` is 'DURATION OUTCOME', or 'discard' to remove the
-- entry of an attempt that did not run COMMAND. `slot` and `fence` are given only on acquisition,
-- which returns the previous text and CLOCK. Errors are ignored, because the lock does not depend
-- on the history.
local function record_run(result, slot, fence)
  local text, clock, max_fence, success, count, offset = read_history(result)
  if not text then return end
  local id, attempt = TOKEN:sub(1, ID_DIGITS), TOKEN:match('%.%d+')
  -- Finds the newline before this run's entry, if it has one.
  local found = text:find('\n' .. id .. '.', 1, true)

  local entries, at = '', clock
  -- Takes HOST:PID:SINCE from the token, without the note, which would displace other entries.
  local origin = (TOKEN:match('@(.*)') or ''):gsub(' %[.*%]', ''):gsub('%c', '?')
  if found then
    local old_attempt, old_slot, old_at = text:match('^(%.%d+)(#?%d*) (%d+)', found + ID_DIGITS + 1)
    -- Keeps a later attempt's entry when the delayed release of a failed attempt arrives.
    if result == 'discard' and old_attempt ~= attempt then return end

    -- Adds '!' (lock lost) after a --break, which a run misses if it ends before its next renewal.
    local old_took, old_outcome, old_origin =
      text:match('^%S* ?%S* ?(%S*) ?(%S*) ?([^\n]*)', found + 1)
    if result:find('^%d') and (old_outcome == 'broken' or old_outcome:find('!$')) then
      result = result:match('[^!]*') .. '!'
      origin = old_origin
    end

    slot = slot or old_slot
    count = count - 1
    -- Counts from the first recorded start of this attempt. The key may be acquired again, and an
    -- outage may delay the release by minutes.
    if old_attempt == attempt then
      -- An entry that has a duration already has its end.
      local took = old_took == '-' and result:match('^%d+') or 0
      at = math.min(tonumber(old_at) + tonumber(took), clock)
    end
    if found >= offset then entries = text:sub(offset, found) end
    offset = text:find('\n', found + 1, true) + 1
  end

  if result ~= 'discard' then
    if result:find('success', 1, true) then success = math.max(success, at) end
    entries = ('%s%s%s %.0f %s %s\n'):format(id, attempt, slot or '', at, result, origin) .. entries
    count = count + 1
  elseif not found then
    return
  end

  entries, count = trim(entries .. text:sub(offset), count)
  max_fence = math.max(tonumber(fence or 0), max_fence)
  entries = ('%.0f %.0f %.0f %.0f\n'):format(clock, max_fence, success, count) .. entries
  redis.pcall('SET', HISTORY_KEY, entries, 'PX', HISTORY_TTL_MS)
  return text, clock
end
