-- lua5.4 script_host.lua REQUEST_FILE new|known: executes the EVAL command in that file, in RESP,
-- with the conversions of Dragonfly. The text of a new script is checked first, which is slow.
-- stdin and stdout are a connection to the server that stores the data.
-- The result is written to stderr as a Lua 5.1 statement that produces it on that server. After a
-- fault of the script, stderr has '!' and the message instead.
local format, unpack = string.format, table.unpack

local function read_value(file)
  local kind, line = assert(file:read('l'), 'connection closed'):match('^(.)(.*)\r$')
  if kind == '+' then return {ok = line} end
  if kind == '-' then return {err = '-' .. line} end
  local number = tonumber(line)
  if kind == ':' then return number end
  if number < 0 then return false end
  if kind == '$' then return file:read(number + 2):sub(1, number) end
  local array = {}
  for i = 1, number do array[i] = read_value(file) end
  return array
end

local request = read_value(assert(io.open(arg[1], 'rb')))
local last_key = 3 + tonumber(request[3])
local keys, arguments = {unpack(request, 4, last_key)}, {unpack(request, last_key + 1)}
local declared = {}
for _, key in ipairs(keys) do declared[key] = true end

local function number_text(number)
  return format(math.type(number) == 'integer' and '%d' or '%.17g', number)
end

local function check_keys(name, command)
  if name == 'INFO' or name == 'TIME' or name == 'PUBLISH' then return end
  for i = 2, (name == 'DEL' or name == 'MGET') and #command or 2 do
    if not declared[command[i]] then error(name .. ' of the undeclared key ' .. command[i], 0) end
  end
end

-- Dragonfly passes times and scores as numbers, where Redis has strings.
local function convert_numbers(name, command, reply)
  if type(reply) ~= 'table' then return name == 'ZSCORE' and reply and tonumber(reply) or reply end
  local has_scores = command[#command]:upper() == 'WITHSCORES'
  for i, element in ipairs(reply) do
    if name == 'TIME' or has_scores and i % 2 == 0 then reply[i] = tonumber(element) end
  end
  return reply
end

-- Like Redis 6 with `lua-replicate-commands no`.
local replicates_commands, has_varying_input = false, false
local function replicate_commands() replicates_commands = true end
local function check_replication(name)
  if name == 'PTTL' or name == 'INFO' or name == 'TIME' then
    has_varying_input = true
  elseif has_varying_input and not replicates_commands
    and (' SET DEL PEXPIRE ZADD ZREM '):find(' ' .. name .. ' ') then
    error(name .. ' after a non-deterministic command', 0)
  end
end

local function protected_call(...)
  local command = table.pack(...)
  local encoded = {format('*%d\r\n', command.n)}
  for i = 1, command.n do
    if type(command[i]) == 'number' then command[i] = number_text(command[i]) end
    if type(command[i]) ~= 'string' then error('a command argument is ' .. type(command[i]), 2) end
    encoded[i + 1] = format('$%d\r\n', #command[i]) .. command[i] .. '\r\n'
  end
  local name = command[1]:upper()
  check_keys(name, command)
  check_replication(name)
  assert(io.stdout:write(table.concat(encoded)):flush())
  return convert_numbers(name, command, read_value(io.stdin))
end

local function call(...)
  local reply = protected_call(...)
  if type(reply) == 'table' and reply.err then error(reply) end
  return reply
end

-- gopher-lua does not convert a string for a numeric format, and interpreters differ in the other
-- implicit conversions. All of them are therefore errors here.
local function strict_format(pattern, ...)
  local position = 0
  for conversion in pattern:gmatch('%%[-+ #%d.]*(.)') do
    if conversion ~= '%' then position = position + 1 end
    if not conversion:find('[%%sq]') and type((select(position, ...))) ~= 'number' then
      error(format('argument %d of format(%q) is not a number', position, pattern), 2)
    end
  end
  return format(pattern, ...)
end

local strict_math, strict_string = {}, {}
for name, member in pairs(math) do
  strict_math[name] = type(member) ~= 'function' and member or function(...)
    for _, value in ipairs({...}) do
      if type(value) ~= 'number' then error('math.' .. name .. ' of a ' .. type(value), 2) end
    end
    return member(...)
  end
end
for name, member in pairs(string) do strict_string[name] = member end
strict_string.format = strict_format
-- On gopher-lua a failed match returns no value instead of nil.
function strict_string.match(...)
  if string.find(...) then return string.match(...) end
end
-- This also removes the metamethods for arithmetic on strings.
debug.setmetatable('', {__index = strict_string})

local globals = {KEYS = keys, ARGV = arguments, math = strict_math, string = strict_string,
  table = table, unpack = unpack,
  redis = {call = call, pcall = protected_call, replicate_commands = replicate_commands}}
for name in ('assert error ipairs next pairs pcall select tonumber tostring type'):gmatch('%S+') do
  globals[name] = _G[name]
end
local function reject_global(_, name) error('access to the global variable ' .. name, 2) end
setmetatable(globals, {__index = reject_global, __newindex = reject_global})

local function quoted(text)
  return "'" .. text:gsub('%W', function(c) return format('\\%03d', c:byte()) end) .. "'"
end

local function literal(value)
  if type(value) == 'string' then return quoted(value) end
  -- Redis truncates a float to an integer, but Dragonfly replies with its text.
  if math.type(value) == 'float' then return quoted(number_text(value)) end
  if type(value) ~= 'table' then return tostring(value or false) end
  if value.err then return '{err=' .. quoted(value.err:match('^%-?(.*)')) .. '}' end
  if value.ok then return '{ok=' .. quoted(value.ok) .. '}' end
  local elements = {}
  for i = 1, #value do elements[i] = literal(value[i]) end
  return '{' .. table.concat(elements, ',') .. '}'
end

-- Checks the text against the rules for gopher-lua in src/README.md, so that they also hold in the
-- branches that no test executes.
local function check_text(script)
  local code = script:gsub("'[^']*'", "''"):gsub('%s*,%s*', ',')
  local match = code:match('[%w_]*[:.]match%b()%s*%)')
  if match then error('the result of a match is passed without a default: ' .. match, 0) end

  -- Without constructors, indexes and declarations, ',NAME =' ends the targets of an assignment.
  code = code:gsub('%b{}', '{}'):gsub('%b[]', '._ '):gsub(' %.', '.'):gsub('local [%w_,]+', '_')
  for target, position in code:gmatch(',([%w_.]+)%s*=()[^=]') do
    local next_word = code:match('^%s*[%w_.:]+%b()%s*(%a+)', position)
    if not next_word or next_word == 'and' or next_word == 'or' then
      error('several values are assigned in one statement, the last to ' .. target, 0)
    end
  end
end

local ok, result = pcall(function()
  if arg[2] == 'new' then check_text(request[2]) end
  return assert(load(request[2], '=script', 't', globals))()
end)
-- A table is the error reply of a command, which redis.call() has raised.
io.stderr:write((ok or type(result) == 'table') and 'return ' .. literal(result) or '!' .. result)
