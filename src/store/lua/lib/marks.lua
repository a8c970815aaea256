-- The marks of a job (store/marks.h) are the starts of the ID '%00marks' in its occurrence record,
-- one for each NAME:
--
--   cancelled 0.0@NAME TIME VALUE
--#include lib/common.lua
--#include lib/record.lua

-- Replaces the mark `name` in `text`, the reply to GET. Returns the new record, or nil if the key
-- contains other data or the mark already has this value.
local function with_mark(text, name, time, value)
  local marks, others = split_record(text, '%00marks')
  local pattern = '\tcancelled 0%.0@' .. name .. ' %d+ ([^\t]*)'
  if not marks or marks:match(pattern) == value then return end
  marks = marks:gsub(pattern, '')
  local mark = '\tcancelled 0.0@' .. table.concat({name, time, value}, ' ')
  return header .. '%00marks' .. mark .. marks .. '\n' .. others
end
