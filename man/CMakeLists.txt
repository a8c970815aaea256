# The manual. The Markdown pages are installed with the README, and converted to man pages if pandoc is available.
file(GLOB pages CONFIGURE_DEPENDS *.md)
install(FILES ${pages} DESTINATION ${CMAKE_INSTALL_DOCDIR}/man)
install(FILES pictures/cost.svg pictures/lease.svg DESTINATION ${CMAKE_INSTALL_DOCDIR}/man/pictures)

# Older versions lack parts of the Lua interface that to-man.lua uses.
function(rr_validate_pandoc valid program)
  execute_process(COMMAND "${program}" --version OUTPUT_VARIABLE output)
  string(REGEX MATCH "[0-9][0-9.]+" pandoc_version "${output}")
  if(NOT pandoc_version VERSION_GREATER_EQUAL 2.17)
    set(${valid} FALSE PARENT_SCOPE)
  endif()
endfunction()

find_program(RR_PANDOC pandoc VALIDATOR rr_validate_pandoc DOC "The converter for the man pages, or OFF")
if(NOT RR_PANDOC)
  message(STATUS "pandoc 2.17 or newer is not available: the manual is installed only as Markdown")
  return()
endif()

# The pages have the release date, so that the build is reproducible.
set(changelog "${PROJECT_SOURCE_DIR}/CHANGELOG.md")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${changelog}")
file(STRINGS "${changelog}" release REGEX "^## ${PROJECT_VERSION} - ")
string(REGEX MATCH "[^ ]+$" date "${release}")

foreach(page IN LISTS pages)
  cmake_path(GET page STEM LAST_ONLY name)
  string(REGEX MATCH "[0-9]$" section ${name})
  add_custom_command(OUTPUT ${name}
    COMMAND "${RR_PANDOC}" --from gfm --to man --lua-filter "${CMAKE_CURRENT_SOURCE_DIR}/to-man.lua"
            -M "version=${PROJECT_VERSION}" -M "date=${date}" --output ${name} "${page}"
    DEPENDS "${page}" to-man.lua
    VERBATIM)
  list(APPEND man_pages ${name})
  install(FILES "${CMAKE_CURRENT_BINARY_DIR}/${name}" DESTINATION ${CMAKE_INSTALL_MANDIR}/man${section})
endforeach()
add_custom_target(man DEPENDS ${man_pages})
# `cmake --install` needs the pages even if only the program was requested.
add_dependencies(redlock-run man)
