-- A pandoc filter that turns a page of the manual into a man page. The pages use only GitHub's
-- Markdown, which has no definition lists, so these conventions stand for the structure of man(7):
--
--   # NAME(SECTION): SUMMARY     the title and the NAME section
--   ## and ###                   a section and a subsection
--   #### TERM                    a term; its definition extends to the next heading
--   - **TERM**: text             a one-paragraph definition, if all items have this form
--
-- Images and the section "Contents" are omitted. The metadata must contain `version` and `date`.

-- luacheck: read globals PANDOC_STATE
local stringify = pandoc.utils.stringify

-- In characters: the text on an 80-column terminal, and the border of one table column.
local TEXT_WIDTH, BORDER_WIDTH = 70, 3

local function roff(text)
  return pandoc.RawBlock('man', text)
end

-- Keeps roff from interpreting these characters or replacing them with typographic ones.
local ESCAPES = {
  ['\\'] = '\\e', ['-'] = '\\-',
  ["'"] = '\\(aq', ['`'] = '\\(ga', ['~'] = '\\(ti', ['^'] = '\\(ha',
}

local function escape(code)
  return (code:gsub('.', ESCAPES))
end

local function code_span(span)
  return pandoc.Strong(pandoc.RawInline('man', '\\&' .. escape(span.text)))
end

local function preformatted(block)
  return '.EX' .. ('\n' .. escape(block.text)):gsub('\n%.', '\n\\&.') .. '\n.EE'
end

local function code_block(block)
  return roff('.IP "" 4\n' .. preformatted(block))
end

-- The headings of each page that has been read, by their anchors.
local headings = {}

-- An anchor lacks the case and punctuation of its heading, so this reads the page. `file` is empty
-- for the current one.
local function find_heading(file, anchor)
  local input = PANDOC_STATE.input_files[1]
  local path = file == '' and input or pandoc.path.join({pandoc.path.directory(input), file})
  if not headings[path] then
    local source = assert(io.open(path))
    headings[path] = {}
    for _, block in ipairs(pandoc.read(source:read('a'), 'gfm').blocks) do
      if block.tag == 'Header' then headings[path][block.identifier] = block end
    end
    source:close()
  end
  return assert(headings[path][anchor], 'no such heading: ' .. file .. '#' .. anchor)
end

local function is_long_option(inline)
  return inline.tag == 'Code' and inline.text:match('^%-%-')
end

-- A reader cannot follow a link in a man page, so the text names its page, and its heading or
-- option.
local function link(element)
  local file, anchor = element.target:match('^([^#]*)#?(.*)')
  local name, section = file:match('^(.+)%.(%d)%.md$')
  if file ~= '' and not name then return element.content end

  local text = stringify(element.content)
  local page = name and pandoc.List({pandoc.Code(name), pandoc.Str('(' .. section .. ')')})
  local target = page
  if anchor ~= '' then
    local heading = find_heading(file, anchor)
    local option = heading.content:find_if(is_long_option)
    target = pandoc.List({option or pandoc.Str('"' .. stringify(heading) .. '"')})
    if page then target = target .. {pandoc.Str(' in ')} .. page end
    if text == stringify(heading) and not option then return target end
  end

  if text == stringify(target) then return target end
  return element.content .. {pandoc.Str(' (see ')} .. target .. {pandoc.Str(')')}
end

-- The section consists of its heading and one list.
local function without_contents(document)
  for index, block in ipairs(document.blocks) do
    if block.tag == 'Header' and block.identifier == 'contents' then
      document.blocks:remove(index + 1)
      document.blocks:remove(index)
      break
    end
  end
  return document
end

local function short_definitions(list)
  local definitions = {}
  for _, item in ipairs(list.content) do
    local term, colon = table.unpack(item[1].content, 1, 2)
    if #item > 1 or term.tag ~= 'Strong' or not colon or colon.text ~= ':' then return nil end
    table.insert(definitions, {{term}, {{pandoc.Plain({table.unpack(item[1].content, 4)})}}})
  end
  return pandoc.DefinitionList(definitions)
end

-- Each column starts as wide as its longest cell. Until the table fits, the widest column shrinks,
-- but not below its longest word.
local function column_widths(rows)
  local widths, minimums, total = {}, {}, 0
  for column in ipairs(rows[1]) do
    widths[column], minimums[column] = 0, 0
    for _, row in ipairs(rows) do
      local text = stringify(row[column])
      widths[column] = math.max(widths[column], #text)
      for word in text:gmatch('%S+') do minimums[column] = math.max(minimums[column], #word) end
    end
    total = total + widths[column] + BORDER_WIDTH
  end
  for _ = TEXT_WIDTH + 1, total do
    local widest
    for column, width in ipairs(widths) do
      if width > minimums[column] and width > (widths[widest] or 0) then widest = column end
    end
    assert(widest, 'a table is too wide for 80 columns')
    widths[widest] = widths[widest] - 1
  end
  return widths
end

-- The tables of pandoc have no column widths, and no lines between rows that wrap.
local function boxed_table(element)
  local simple = pandoc.utils.to_simple_table(element)
  local rows = {simple.headers, table.unpack(simple.rows)}
  local format = 'lw(' .. table.concat(column_widths(rows), 'n) lw(') .. 'n)'
  local bold_format = format:gsub('lw', 'lbw')
  local blocks = pandoc.List({roff('.PP\n.TS\nallbox;\n' .. bold_format .. '\n' .. format .. '.')})
  for _, row in ipairs(rows) do
    for column, cell in ipairs(row) do
      blocks:insert(roff(column == 1 and 'T{' or 'T}\tT{'))
      blocks:extend(cell)
    end
    blocks:insert(roff('T}'))
  end
  blocks:insert(roff('.TE\n.sp'))
  return blocks
end

local function title(heading, meta)
  local name, section, summary = stringify(heading):match('^(%S+)%((%d)%): (.+)')
  assert(name, 'the first line must be "# NAME(SECTION): SUMMARY"')
  -- The first line enables tables. Text is neither hyphenated nor justified, in old and new groff.
  return roff(table.concat({
    '\'\\" t',
    -- The default name of the manual would overlap the longest title.
    ('.TH %s %s %s "redlock-run %s" redlock-run'):format(
      name:upper(), section, meta.date, meta.version),
    '.nr HY 0', '.ds AD l', '.nh', '.ad l',
    '.SH NAME', name .. ' \\- ' .. summary,
  }, '\n'))
end

local function structure(document)
  local blocks = pandoc.List({title(document.blocks:remove(1), document.meta)})
  if document.blocks[1].tag ~= 'Header' then
    document.blocks:insert(1, pandoc.Header(2, 'Description'))
  end
  local entry  -- the term under which blocks are being collected
  local function end_entry()
    if entry then blocks:insert(pandoc.DefinitionList({{entry.term, {entry.blocks}}})) end
    entry = nil
  end

  for _, block in ipairs(document.blocks) do
    local follows_heading = blocks[#blocks].tag == 'Header'  -- which already starts a paragraph
    if block.tag == 'Header' then
      end_entry()
      if block.level == 2 then
        blocks:insert(pandoc.Header(1, stringify(block):upper()))
      elseif block.level == 3 then
        blocks:insert(pandoc.Header(2, block.content))
      else
        entry = {term = block.content, blocks = pandoc.List()}
      end
    elseif entry then
      entry.blocks:insert(block)
    elseif follows_heading and block.tag == 'Para' then
      blocks:insert(pandoc.Plain(block.content))
    elseif follows_heading and block.tag == 'CodeBlock' then
      blocks:insert(roff(preformatted(block)))
    elseif block.tag ~= 'Para' or block.content[1].tag ~= 'Image' then
      blocks:insert(block)
    end
  end
  end_entry()
  return pandoc.Pandoc(blocks)
end

-- Code is converted last, because the column widths are computed from its text.
return {
  {Pandoc = without_contents},
  {Link = link, BulletList = short_definitions},
  {Table = boxed_table},
  {Pandoc = structure},
  {Code = code_span, CodeBlock = code_block},
}
