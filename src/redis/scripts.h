// The Lua scripts that make each request one atomic step on the server. The lock uses only GET,
// SET, PTTL, PEXPIRE and DEL, so a user needs no more rights than these and EVAL. The waiting line
// uses ZADD, ZRANGE, ZRANK, ZREM and PUBLISH; where they are forbidden, waiting runs poll. There is
// no shebang line: with one, a server that is out of memory refuses even to free or renew a key.
#pragma once

#include <cstddef>
#include <string>

namespace redlock::redis::scripts {

/// A script as it is sent: without comments and indentation, so that a queue request and the
/// SUBSCRIBE behind it fit into one TCP segment and no release comes between them.
template <std::size_t N>
class Script {
 public:
  // NOLINTNEXTLINE(google-explicit-constructor): takes a literal
  consteval Script(const char (&source)[N]) { add(source); }
  /// Joins several sources.
  template <std::size_t... Sizes>
  consteval explicit Script(const char (&... sources)[Sizes]) {
    static_assert(N == (Sizes + ...));
    (add(sources), ...);
  }
  // NOLINTNEXTLINE(google-explicit-constructor): is a text
  operator std::string() const { return {text_, size_}; }

 private:
  template <std::size_t Size>
  consteval void add(const char (&source)[Size]) {
    for (std::size_t i = 0; i + 1 < Size; ++i) {
      while (source[i] == ' ' || source[i] == '\n') ++i;
      const bool comment = source[i] == '-' && source[i + 1] == '-';
      while (source[i] != '\n' && source[i] != '\0') {
        if (!comment) text_[size_++] = source[i];
        ++i;
      }
      if (!comment) text_[size_++] = '\n';
    }
  }

  char text_[N] = {};
  std::size_t size_ = 0;
};
template <std::size_t... Sizes>
Script(const char (&... sources)[Sizes]) -> Script<(Sizes + ...)>;

/// Stands before the scripts that take a lock and give it back, and notes in the lock's history
/// that a run has begun, or how it ended. The history lives for 90 days after the last note, and
/// that tells the server's time without the right to TIME: what is missing of the 90 days has
/// passed since. So no host's clock matters.
///
/// It begins with the line "CLOCK FENCE SUCCESS COUNT"; then come COUNT runs, the latest note
/// first: "ID AT TOOK OUTCOME HOST:PID:SINCE". CLOCK counts ms from the first note, and SUCCESS and
/// AT are of that clock; FENCE is the largest fencing token that was given out with a note. ID is
/// the beginning of the run-id and the attempt, as in the token; for one of several slots, # and
/// its number follow.
///
/// Most of the time that this takes goes into long strings, so few are made.
inline constexpr Script kNote = R"lua(
-- KEYS[2] history; ARGV[1] token; ending: '' if nothing was run; slot, fence: only when it begins
local function note(ending, slot, fence)
  local text = redis.pcall('GET', KEYS[2]) or ''
  if type(text) == 'table' then return end
  local life, id, attempt = 7776000000, ARGV[1]:sub(1, 8), ARGV[1]:match('%.%d+')
  local clock, last, success, count, from = text:match('^(%d+) (%d+) (%d+) (%d+)\n()')
  local own, at
  if clock and #text <= 2048 then
    local left = redis.pcall('PTTL', KEYS[2])
    if type(left) == 'table' then return end
    clock, count = clock + life - left, count + 0
    own = text:find('\n' .. id .. '.', 1, true)
  else
    -- none, or a damaged one
    text, clock, last, success, count, from = '', 1, 0, 0, 0, 1
  end
  local runs = ''
  if own then
    local noted, its_slot, began = text:match('^(%.%d+)(#?%d*) (%d+)', own + 9)
    -- a late release of an attempt that came to nothing
    if ending == '' and noted ~= attempt then return end
    slot, count = slot or its_slot, count - 1
    -- the key is taken once more for the same run
    if fence and noted == attempt then at = began end
    if own >= from then runs = text:sub(from, own) end
    from = text:find('\n', own + 1, true) + 1
  end
  if ending ~= '' then
    if ending:find('success', 1, true) then success = clock end
    local who = (ARGV[1]:match('@(.*)') or ''):gsub('%c', '?')
    runs = ('%s%s%s %.0f %s %s\n'):format(id, attempt, slot or '', at or clock, ending, who) .. runs
    count = count + 1
  elseif not own then
    return
  end
  runs = runs .. text:sub(from)
  while runs ~= '' and (count > 20 or #runs > 1984) do
    runs, count = runs:match('^(.*\n)[^\n]+\n$') or '', count - 1
  end
  last = math.max(fence or 0, last)
  text = ('%.0f %.0f %.0f %d\n'):format(clock, last, success, count) .. runs
  redis.pcall('SET', KEYS[2], text, 'PX', life)
end
)lua";
/// Takes its place where no history is kept, as without the right to its key. KEYS[2] is not used.
inline constexpr Script kNoNote = "local function note() end\n";

/// GET fails with WRONGTYPE for a key of another type: it is somebody else's and is left alone. The
/// fencing counter is set first: if memory runs out there, nothing is acquired. An attempt that
/// arrives after a newer one of the same run changes nothing. INFO, which says which server this is
/// and how long it has been up, is used only where that matters, and may be forbidden. A server
/// that wants a password cuts off a request of more than ten words instead of refusing it.
inline constexpr char kTakeUnlessHeld[] = R"lua(
-- KEYS lock, history, fence [, all slots]
-- ARGV token, ttl in ms, least fencing token, least uptime in s or '' [, # and number of the slot]
-- {0, pttl, holder or '' for another type, server [, pttl and holder of each slot]}
-- {1, fencing token, server}; {-3} newer attempt; {-4} bad counter; {-5, uptime in s} too young
-- server: its run_id; '' unknown; '-' INFO is forbidden
local function failed(reply) return type(reply) == 'table' and reply.err end
local run = string.match(ARGV[1], '^%x+%.')
local function attempt_of(token) return tonumber(string.match(token, '^%d+', #run + 1)) end
local server, uptime = '', nil
if ARGV[4] ~= '' then
  local info = redis.pcall('INFO', 'server')
  if failed(info) then
    server = '-'
  else
    server = string.match(info, 'run_id:(%w+)') or ''
    uptime = tonumber(string.match(info, 'uptime_in_seconds:(-?%d+)'))
  end
end
local held = redis.pcall('GET', KEYS[1])
if failed(held) then
  if not string.find(held.err, 'WRONGTYPE', 1, true) then return held end
  held = ''
end
-- kept for us by a release
if held == run .. '0' then held = false end
if held then
  if string.sub(held, 1, #run) ~= run then
    local answer = {0, redis.call('PTTL', KEYS[1]), string.sub(held, 1, 512), server}
)lua";
inline constexpr char kTellOfSlots[] = R"lua(
    for i = 4, #KEYS do
      local one = redis.pcall('GET', KEYS[i])
      if failed(one) then one = '' end
      answer[#answer + 1] = redis.call('PTTL', KEYS[i])
      answer[#answer + 1] = string.sub(one or '', 1, 512)
    end
)lua";
inline constexpr char kTake[] = R"lua(
    return answer
  end
  local attempt = attempt_of(held)
  -- a lock that stays taken after the end of its run has a + behind its text
  if string.sub(held, -1) == '+' or attempt and attempt > attempt_of(ARGV[1]) then return {-3} end
elseif uptime and ARGV[4] ~= '0' and uptime < tonumber(ARGV[4]) then
  return {-5, uptime}
end
local counter = redis.pcall('GET', KEYS[3])
if failed(counter) then
  if string.find(counter.err, 'WRONGTYPE', 1, true) then return {-4} end
  return counter
end
local last = tonumber(counter or '0')
if not last or not (last >= 0 and last < 9007199254740991) then return {-4} end
local fence = string.format('%.0f', math.max(last + 1, tonumber(ARGV[3])))
local set = redis.pcall('SET', KEYS[3], fence)
if failed(set) then return set end
set = redis.pcall('SET', KEYS[1], ARGV[1], 'PX', ARGV[2])
if failed(set) then return set end
note('- running', ARGV[5] or '', fence)
return {1, fence, server}
)lua";
inline constexpr Script kAcquire{kTakeUnlessHeld, kTake};
inline constexpr Script kAcquireSlot{kTakeUnlessHeld, kTellOfSlots, kTake};

/// Raising the counter may fail (no right to SET, another type) without failing the renewal; it
/// runs behind PEXPIRE, after which Redis lets a script write even when memory is full.
inline constexpr Script kRenew = R"lua(
-- KEYS lock [, fence]; ARGV token, ttl in ms [, fencing token]
-- {1, 1 if the counter has reached it, else 0}; {0, pttl, holder}; {-1} another type; {-2} gone
local function failed(reply) return type(reply) == 'table' and reply.err end
local held = redis.pcall('GET', KEYS[1])
if failed(held) then
  if string.find(held.err, 'WRONGTYPE', 1, true) then return {-1} end
  return held
end
if not held then return {-2} end
if held ~= ARGV[1] then return {0, redis.call('PTTL', KEYS[1]), string.sub(held, 1, 512)} end
local renewed = redis.pcall('PEXPIRE', KEYS[1], ARGV[2])
if failed(renewed) then return renewed end
if not KEYS[2] then return {1, 0} end
local counter = redis.pcall('GET', KEYS[2])
if failed(counter) then return {1, 0} end
local last = tonumber(counter or '0')
if not last then return {1, 0} end
if last >= tonumber(ARGV[3]) then return {1, 1} end
if failed(redis.pcall('SET', KEYS[2], ARGV[3])) then return {1, 0} end
return {1, 1}
)lua";

/// Precedes kRenew in a run that has joined a lease, so that it does not shorten the outer run's
/// --min-hold.
inline constexpr Script kKeepLongerTtl = R"lua(
local ARGV = {ARGV[1], ('%.0f'):format(math.max(ARGV[2], redis.call('PTTL', KEYS[1]))), ARGV[3]}
)lua";

/// A lock that is to stay taken keeps its text, with a + behind it, and gets the time to live that
/// was asked for. PEXPIRE comes first: after it a script may write even when memory is full. The
/// first in line is called all the same, to learn when to come.
///
/// With a third key the run hands over: it leaves the waiting line, and if the lock is free then,
/// the first waiter that still listens is called and taken out of the line. If the lock was held,
/// the text RUNID.0 keeps it for that waiter for 200 ms; otherwise the run nearest to the server
/// would always win. The next two and the eighth (or last) in line are told to stand by, and after
/// how many turns to come: those before them may be stopped, or cut off without the server knowing
/// yet. They are told first, because Redis sends the last message of a script first.
///
/// Some services read a script before they run it and refuse one that contains PUBLISH, so the
/// script that only gives the lock back has none.
inline constexpr char kGiveBack[] = R"lua(
-- KEYS lock [, history [, line]]
-- ARGV token; '' or ms to stay taken, or 'all' of its time; how the run ended, '' if nothing was
-- run [; '' or :slot]
-- {1} deleted or still taken; {0} another type; {0, pttl, holder} another holder's; {-2} gone
local function failed(reply) return type(reply) == 'table' and reply.err end
local code = -2
local run = string.sub(ARGV[1], 1, 32)
local held = redis.pcall('GET', KEYS[1])
if failed(held) then
  if not string.find(held.err, 'WRONGTYPE', 1, true) then return held end
  code = 0
elseif held == ARGV[1] and ARGV[2] == 'all' then
  code, held = 1, false
elseif held == ARGV[1] and ARGV[2] ~= '' then
  local left = redis.pcall('PEXPIRE', KEYS[1], ARGV[2])
  if failed(left) then return left end
  redis.pcall('SET', KEYS[1], held .. '+', 'PX', ARGV[2])
  code, held = 1, false
elseif held == ARGV[1] or held and KEYS[3] and held == run .. '.0' then
  local deleted = redis.pcall('DEL', KEYS[1])
  if failed(deleted) then return deleted end
  if held == ARGV[1] then code = 1 end
elseif held then
  code = 0
end
note(ARGV[3])
)lua";
inline constexpr char kCallNext[] = R"lua(
redis.pcall('ZREM', KEYS[3], run)
if code == 0 then
  if failed(held) then return {0} end
  return {0, redis.call('PTTL', KEYS[1]), string.sub(held, 1, 512)}
end
local channel = string.gsub(KEYS[3], 'waiters$', 'wake:')
local line = redis.pcall('ZRANGE', KEYS[3], 0, 7)
line = {line[2], line[3], line[4] and line[#line]}
for turns = #line, 1, -1 do redis.pcall('PUBLISH', channel .. line[turns], turns .. ARGV[4]) end
for _ = 1, 100000 do
  local first = redis.pcall('ZRANGE', KEYS[3], 0, 0)[1]
  if not first then break end
  redis.pcall('ZREM', KEYS[3], first)
  local heard = redis.pcall('PUBLISH', channel .. first, '0' .. ARGV[4])
  if failed(heard) then break end
  if heard > 0 then
    if held then redis.pcall('SET', KEYS[1], first .. '.0', 'PX', 200) end
    break
  end
end
return {code}
)lua";
inline constexpr Script kRelease{kGiveBack, "return {code}"};
inline constexpr Script kReleaseAndCall{kGiveBack, kCallNext};

/// Used while a slot migration has put the lock and its history on different nodes.
inline constexpr Script kRecordEnd = R"lua(
-- KEYS history, history; ARGV token, how the run ended
note(ARGV[2])
return {1}
)lua";

/// The waiting line is a sorted set of run-ids. Places are given out in the order of arrival, and
/// nearly the same on all servers, since they follow the fencing counter. A waiter that comes again
/// brings its place along. The set lives longer than a waiter ever pauses between two looks.
inline constexpr char kLookAtLock[] = R"lua(
-- KEYS lock, fence, line [, all slots]; ARGV RUNID, place or '0'
-- {pttl of the lock (-2: free), holder, place, number of those ahead, ''}
-- {pttl, holder, '0', 0, why there is no place}
local ask = redis.pcall
local function failed(reply) return type(reply) == 'table' and reply.err end
local held = ask('GET', KEYS[1])
if failed(held) then
  if not held.err:find('WRONGTYPE', 1, true) then return held end
  held = ''
end
-- kept for us by a release
if held == ARGV[1] .. '.0' then held = false end
local left = held and ask('PTTL', KEYS[1]) or -2
)lua";
/// Looks at the slot that is free, or will be free first.
inline constexpr char kLookAtSlots[] = R"lua(
local ask = redis.pcall
local function failed(reply) return type(reply) == 'table' and reply.err end
local held, left
for i = 4, #KEYS do
  local one, ttl = ask('GET', KEYS[i]), ask('PTTL', KEYS[i])
  if failed(one) then
    if not one.err:find('WRONGTYPE', 1, true) then return one end
    one = ''
  end
  if not one or one == ARGV[1] .. '.0' then
    held, left = false, -2
    break
  end
  if not left or ttl >= 0 and (left < 0 or ttl < left) then held, left = one, ttl end
end
)lua";
inline constexpr char kStandInLine[] = R"lua(
held = string.sub(held or '', 1, 512)
local place = tonumber(ARGV[2])
if place == 0 then
  place = tonumber(ask('GET', KEYS[2])) or 0
  local last = ask('ZRANGE', KEYS[3], -1, -1, 'WITHSCORES')
  if last[2] then place = math.max(place, last[2] + 1) end
  if not (place >= 1 and place < 2^53) then place = 1 end
end
place = string.format('%.0f', place)
local ahead = ask('ZADD', KEYS[3], place, ARGV[1])
if not failed(ahead) then ahead = ask('PEXPIRE', KEYS[3], 180000) end
-- nobody listens to this: it shows whether a release may publish
if not failed(ahead) then ahead = ask('PUBLISH', KEYS[3], '') end
if not failed(ahead) then ahead = ask('ZRANK', KEYS[3], ARGV[1]) end
if failed(ahead) then return {left, held, '0', 0, ahead.err} end
return {left, held, place, ahead, ''}
)lua";
inline constexpr Script kQueue{kLookAtLock, kStandInLine};
inline constexpr Script kQueueForSlots{kLookAtSlots, kStandInLine};

/// For --status, --list and --break: what is forbidden or of another type does not hide the rest.
inline constexpr Script kLook = R"lua(
-- KEYS lock, fence, line
-- {pttl (-2: free), holder or '' for another type, last fencing number, number of those in line}
local function failed(reply) return type(reply) == 'table' and reply.err end
local held = redis.pcall('GET', KEYS[1])
if failed(held) then
  if not string.find(held.err, 'WRONGTYPE', 1, true) then return held end
  held = ''
end
local left = held and redis.call('PTTL', KEYS[1]) or -2
local fence = redis.pcall('GET', KEYS[2])
local waiting = redis.pcall('ZRANGE', KEYS[3], 0, -1)
return {left, string.sub(held or '', 1, 512), not failed(fence) and string.sub(fence or '', 1, 32) or '',
  failed(waiting) and 0 or #waiting}
)lua";

/// Text and age belong together, so they are read in one step.
inline constexpr Script kRecall = R"lua(
-- KEYS history; {its text, what is left of its 90 days in ms}
local text = redis.pcall('GET', KEYS[1])
if type(text) == 'table' then return text end
return {text or '', redis.call('PTTL', KEYS[1])}
)lua";

/// Tries every command that the scripts above use, on keys and a channel like theirs, and leaves
/// nothing.
inline constexpr Script kTry = R"lua(
-- KEYS lock, fence, line; ARGV channel
-- the channel; the commands that failed, each with the server's words behind it
local failed = {ARGV[1]}
local function try(command, ...)
  local reply = redis.pcall(command, ...)
  if type(reply) ~= 'table' or not reply.err then return end
  failed[#failed + 1] = command
  failed[#failed + 1] = reply.err
end
for i = 1, 2 do
  try('get', KEYS[i])
  try('set', KEYS[i], '', 'PX', 1000)
end
try('pttl', KEYS[1])
try('pexpire', KEYS[1], 1000)
try('zadd', KEYS[3], 1, 'x')
try('zrange', KEYS[3], 0, 0)
try('zrank', KEYS[3], 'x')
try('zrem', KEYS[3], 'x')
try('publish', ARGV[1], '')
try('del', KEYS[1])
redis.pcall('del', KEYS[2])
redis.pcall('del', KEYS[3])
return failed
)lua";

}  // namespace redlock::redis::scripts
