# The library rr_lua: each script in this directory as a string constant. acquire_slot.lua becomes
# kAcquireSlot, which store/scripts.h must declare. Every request sends its script in full, so the
# source is compacted:
#   - A line `--#include lib/NAME.lua` is replaced by that file, once per script.
#   - A library does not use KEYS or ARGV. It lists the names that it needs in lines that start with
#     `-- luacheck: read globals`, and the script must define them before its first include.
#   - Comment lines and most optional whitespace are removed.
#   - A top-level `local UPPER_CASE = VALUE` is inlined if VALUE is KEYS[n], ARGV[n] or an integer.
#     This also satisfies proxies that require every key argument to be a literal KEYS[n].

# Fails unless `library` takes its arguments by name, and the script in `file` defines those names.
function(rr_check_lua_arguments file library)
  file(READ "${file}" script)
  string(FIND "${script}" "--#include " end)
  string(SUBSTRING "${script}" 0 ${end} definitions)
  file(READ "${library}" text)
  if(text MATCHES "(KEYS|ARGV)\\[")
    message(FATAL_ERROR "${library}: only a script may index ${CMAKE_MATCH_1}")
  endif()
  string(REGEX MATCHALL "luacheck: read globals[A-Z_ ]+" lines "${text}")
  string(REGEX MATCHALL "[A-Z_]+" names "${lines}")
  foreach(name IN LISTS names)
    if(NOT definitions MATCHES "\nlocal ([A-Za-z_]+, )*${name}[ ,]")
      message(FATAL_ERROR "${file}: define ${name}, which ${library} needs, before the includes")
    endif()
  endforeach()
endfunction()

# Sets `code` to the contents of `file`, with includes expanded and comments removed.
function(rr_read_lua file)
  file(READ "${file}" code)
  set(included "")
  while(code MATCHES "--#include ([^\n]+)")
    set(library "")
    if(NOT CMAKE_MATCH_1 IN_LIST included)
      list(APPEND included "${CMAKE_MATCH_1}")
      file(READ "${CMAKE_MATCH_1}" library)
      rr_check_lua_arguments("${file}" "${CMAKE_MATCH_1}")
    endif()
    # Replace only the first occurrence. The rest of its line remains as a comment.
    string(FIND "${code}" "--#include " start)
    string(SUBSTRING "${code}" 0 ${start} head)
    string(SUBSTRING "${code}" ${start} -1 tail)
    string(SUBSTRING "${tail}" 3 -1 tail)
    set(code "${head}${library}\n--${tail}")
  endwhile()
  string(REGEX REPLACE "\n *--[^\n]*" "" code "\n${code}")
  return(PROPAGATE code)
endfunction()

# Sets `code` to the script in `file` as it is sent to the server.
function(rr_compact_lua file)
  rr_read_lua("${file}")
  if(code MATCHES "--|\"|\\[=*\\[")
    message(FATAL_ERROR "${file}: only full-line comments and single-quoted strings are supported")
  endif()
  string(REGEX MATCHALL "'[^']*'" literals_before "${code}")
  while(code MATCHES "\nlocal ([A-Z_]+) = ((KEYS|ARGV)\\[[0-9]+\\]|-?[0-9]+)\n")
    set(use "([^A-Za-z0-9_])${CMAKE_MATCH_1}([^A-Za-z0-9_])")
    set(value "${CMAKE_MATCH_2}")
    string(REPLACE "${CMAKE_MATCH_0}" "\n" code "${code}")
    if(code MATCHES "\nlocal ${CMAKE_MATCH_1} =")
      message(FATAL_ERROR "${file}: conflicting definitions:${CMAKE_MATCH_0}")
    endif()
    string(REGEX REPLACE "${use}" "\\1${value}\\2" code "${code}")
  endwhile()
  string(REGEX REPLACE "\n[ \n]+" "\n" code "${code}")
  string(REGEX REPLACE " ([=~<>+]+) " "\\1" code "${code}")
  string(REGEX REPLACE "([^'],) " "\\1" code "${code}")
  string(REGEX REPLACE "([])}])[ \n]([a-z])" "\\1\\2" code "${code}")
  string(REGEX REPLACE "([]a-z]) ([{(.])" "\\1\\2" code "${code}")
  string(STRIP "${code}" code)
  string(REGEX MATCHALL "'[^']*'" literals_after "${code}")
  if(NOT literals_before STREQUAL literals_after)
    message(FATAL_ERROR "${file}: inlining or whitespace removal would alter a string literal")
  endif()
  return(PROPAGATE code)
endfunction()

file(GLOB scripts CONFIGURE_DEPENDS *.lua)
file(GLOB libraries CONFIGURE_DEPENDS lib/*.lua)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${scripts} ${libraries})

set(definitions "")
foreach(script IN LISTS scripts)
  cmake_path(GET script STEM name)
  set(name "k_${name}")
  while(name MATCHES "_(.)")
    string(TOUPPER "${CMAKE_MATCH_1}" initial)
    string(REPLACE "${CMAKE_MATCH_0}" "${initial}" name "${name}")
  endwhile()
  rr_compact_lua("${script}")
  string(APPEND definitions "\nconst char redlock::store::scripts::${name}[] = R\"lua(${code})lua\";\n")
endforeach()
file(CONFIGURE OUTPUT scripts.cpp @ONLY CONTENT
     "// Generated from src/store/lua.\n#include \"store/scripts.h\"\n@definitions@")

add_library(rr_lua STATIC "${CMAKE_CURRENT_BINARY_DIR}/scripts.cpp")
target_link_libraries(rr_lua PRIVATE rr_options)
