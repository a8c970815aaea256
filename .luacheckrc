-- Run `luacheck man src tests` in this directory.
std = 'lua51'
read_globals = {'redis', 'KEYS', 'ARGV'}
max_line_length = 100

files['man'] = {std = 'lua53', new_read_globals = {'pandoc'}}
files['tests'] = {std = 'lua54', new_read_globals = {}}

local root = 'src/store/lua/'

local function read(name)
  return '\n' .. assert(io.open(root .. name)):read('*a')
end

-- A library exports its top-level locals.
local function add_exports(library, names)
  for name in read(library):gsub('local function', 'local'):gmatch('\nlocal ([%w_]+)') do
    table.insert(names, name)
  end
  return names
end

-- A file may use only the exports of the libraries that it includes directly.
for _, directory in ipairs({'', 'lib/'}) do
  for entry in require('lfs').dir(root .. directory) do
    if entry:match('%.lua$') then
      local name, imports, ignore = directory .. entry, {}, {}
      for library in read(name):gmatch('\n%-%-#include (%S+)') do add_exports(library, imports) end
      if directory == 'lib/' then
        -- 211: unused variable
        for i, export in ipairs(add_exports(name, {})) do ignore[i] = '211/' .. export end
      end
      files[root .. name] = {read_globals = imports, ignore = ignore}
    end
  end
end
