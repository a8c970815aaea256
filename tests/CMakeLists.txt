# One executable per tier (unit, sim, e2e, model). Each TIER/[DIRECTORY/]NAME_test.cpp is the ctest test
# TIER.[DIRECTORY.]NAME, labelled TIER. The e2e tests that the quick run omits are in e2e_full, and also labelled `full`.
# README.md describes the other directories.

find_package(doctest REQUIRED)
# doctest uses __COUNTER__ and, with clang, <ciso646>.
target_compile_options(doctest::doctest INTERFACE "$<$<CXX_COMPILER_ID:Clang>:-Wno-c2y-extensions;-Wno-cpp>")
# Use a unity build in every preset: headers dominate the compile time.
set(CMAKE_UNITY_BUILD ON)
if(NOT DEFINED CMAKE_UNITY_BUILD_BATCH_SIZE)
  set(CMAKE_UNITY_BUILD_BATCH_SIZE 16)
endif()
# Compile time matters more than run time for tests. glibc warns about _FORTIFY_SOURCE without optimization.
add_compile_options("$<$<COMPILE_LANGUAGE:CXX>:-O0;-U_FORTIFY_SOURCE>")
add_compile_definitions(DOCTEST_CONFIG_SUPER_FAST_ASSERTS)
# Libraries (-fPIC) and executables (-fPIE) could not share a precompiled header.
set(CMAKE_POSITION_INDEPENDENT_CODE OFF)

# main() for all test executables.
add_library(rr_doctest STATIC
  support/runner/machine.cpp support/runner/machine.h support/runner/runner.cpp support/runner/skip.cpp)
set_source_files_properties(support/runner/runner.cpp
  PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON SKIP_PRECOMPILE_HEADERS ON)
target_include_directories(rr_doctest PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(rr_doctest PUBLIC rr_options doctest::doctest nlohmann_json::nlohmann_json)
# These headers dominate the compile time. The tests and their support libraries reuse the result.
target_precompile_headers(rr_doctest PRIVATE <doctest/doctest.h> <nlohmann/json.hpp> <algorithm> <chrono> <filesystem>
  <fstream> <functional> <map> <memory> <optional> <random> <set> <sstream> <string> <variant> <vector>)

# Code for test jobs. A separate library, because e2e/probe.cpp does not use doctest.
set(job support/jobs/heartbeat.cpp support/jobs/escaping_processes.cpp support/jobs/job_log.cpp support/base/wait.cpp)
add_library(rr_test_job STATIC ${job})
target_include_directories(rr_test_job PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(rr_test_job PUBLIC rr_options)

file(GLOB support CONFIGURE_DEPENDS support/*/*.cpp support/*/*.h)
list(FILTER support EXCLUDE REGEX "/support/(chaos|preload)/[^/]+$")
list(FILTER support EXCLUDE REGEX "/(machine|runner|skip|heartbeat|escaping_processes|job_log|wait)\\.cpp$")
add_library(rr_test_support STATIC ${support})
target_link_libraries(rr_test_support PUBLIC rr_test_job rr_base rr_doctest PkgConfig::HIREDIS)
target_precompile_headers(rr_test_support REUSE_FROM rr_doctest)
target_compile_definitions(rr_test_support
  PUBLIC RR_SOURCE_DIR="${PROJECT_SOURCE_DIR}"
  PRIVATE RR_BINARY="$<TARGET_FILE:redlock-run>" RR_PROBE="${CMAKE_CURRENT_BINARY_DIR}/probe"
  RR_EMBEDDED_SCRIPTS="$<TARGET_PROPERTY:rr_lua,BINARY_DIR>/scripts.cpp")

# Each directory is compiled as one source, or together with the others of its group. Most of the time goes to templates
# that every source instantiates again, so larger groups compile faster. Each must compile within the
# memory that scripts/lib/parallelism allows for a compiler.
function(rr_compile_together group)
  foreach(directory IN LISTS ARGN)
    set(group_of_${directory} ${group} PARENT_SCOPE)
  endforeach()
endfunction()
rr_compile_together(locking e2e/admin e2e/locking e2e/outages e2e/processes)
rr_compile_together(manual e2e/cli e2e/harness e2e/manual e2e/monitoring)
rr_compile_together(servers e2e/compatibility e2e/schedules e2e/servers)
rr_compile_together(jobs unit/base unit/check unit/cli unit/config unit/incident unit/job unit/render unit/report unit/schedule unit/store)
rr_compile_together(runs unit/client unit/core unit/guard unit/os unit/redis unit/run)
rr_compile_together(sim sim/harness sim/locking sim/outages sim/schedules)

# In seconds. It includes the wait of a retry until all other tests have ended.
set(timeout 3600)

foreach(tier unit sim model e2e)
  file(GLOB_RECURSE ${tier}_tests CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} ${tier}/*_test.cpp)
endforeach()
# The quick run does not even compile these; "Quick and full size" in README.md describes them.
set(full_only
  manual/
  harness/ cli/demo cli/parallelism cli/setup_scripts
  compatibility/previous_release compatibility/other_lock_clients schedules/cron_vs_croniter
  servers/lua_portability servers/lua_vs_job_model
  monitoring/mails_of_a_month processes/cpu_quota processes/fork_storm processes/signal_floods
  processes/signals_only_to_job processes/system_call_)
list(JOIN full_only | full_only)
set(e2e_full_tests ${e2e_tests})
list(FILTER e2e_full_tests INCLUDE REGEX "^e2e/(${full_only})")
list(FILTER e2e_full_tests EXCLUDE REGEX "^e2e/manual/(consistency|reference_tables|transcripts)_")
list(REMOVE_ITEM e2e_tests ${e2e_full_tests})

# rr_add_tests(EXECUTABLE LIBRARIES...): builds the list EXECUTABLE_tests. The parts of the name are the labels.
function(rr_add_tests executable)
  set(tests ${${executable}_tests})
  string(REPLACE _ ";" labels ${executable})
  add_executable(${executable} ${tests})
  target_link_libraries(${executable} PRIVATE ${ARGN} rr_doctest)
  target_precompile_headers(${executable} REUSE_FROM rr_doctest)
  set_target_properties(${executable} PROPERTIES UNITY_BUILD_MODE GROUP)
  foreach(source IN LISTS tests)
    cmake_path(GET source PARENT_PATH directory)
    cmake_path(GET directory FILENAME group)
    if(DEFINED group_of_${directory})
      set(group ${group_of_${directory}})
    endif()
    set_source_files_properties(${source} PROPERTIES UNITY_GROUP ${group})
    string(REPLACE _test.cpp "" name ${source})
    string(REPLACE / . name ${name})
    add_test(NAME ${name} COMMAND ${executable} --source-file=*/${source})
    # doctest succeeds when a filter matches nothing.
    set_tests_properties(${name} PROPERTIES
      LABELS "${labels}" TIMEOUT ${timeout} SKIP_RETURN_CODE 77 FAIL_REGULAR_EXPRESSION "test cases: +0 ")
  endforeach()
endfunction()

# rr_link_first(EXECUTABLE LIBRARIES...): links these libraries before the executable's own objects.
# The linker keeps the first copy of an inline function. That would otherwise be the copy in the test code, which is
# neither optimized nor sanitized, and the libraries would call it too.
function(rr_link_first executable)
  list(TRANSFORM ARGN REPLACE ".+" "$<TARGET_FILE:\\0>" OUTPUT_VARIABLE archives)
  target_link_options(${executable} PRIVATE -Wl,--whole-archive ${archives} -Wl,--no-whole-archive)
  target_link_libraries(${executable} PRIVATE ${ARGN})
endfunction()

rr_add_tests(unit rr_test_support)
rr_link_first(unit ${layers})
# The simulator drives the core, and reports its incidents as a run does.
file(GLOB_RECURSE simulator CONFIGURE_DEPENDS sim/simulator/*.cpp sim/simulator/*.h)
add_library(rr_sim STATIC ${simulator})
target_include_directories(rr_sim PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(rr_sim PUBLIC rr_core PRIVATE rr_incident)
# Optimised, because the tests execute thousands of simulation runs. -O2 would only add compile time.
target_compile_options(rr_sim PRIVATE -O1)
rr_add_tests(sim)
rr_link_first(sim rr_sim rr_core rr_schedule)
# The model checker links only the core, which proves that the core needs nothing else. It is optimised because it visits
# millions of states.
file(GLOB searcher CONFIGURE_DEPENDS model/*.cpp model/*.h)
list(FILTER searcher EXCLUDE REGEX "_test\\.cpp$")
add_library(rr_model STATIC ${searcher})
target_include_directories(rr_model PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(rr_model PUBLIC rr_core)
target_compile_options(rr_model PRIVATE -O2)
rr_add_tests(model)
rr_link_first(model rr_model rr_core)
# Its table of visited states is large, and accessed at random, so huge pages make it faster.
get_property(model_tests DIRECTORY PROPERTY TESTS)
list(FILTER model_tests INCLUDE REGEX "^model\\.")
set_tests_properties(${model_tests} PROPERTIES ENVIRONMENT GLIBC_TUNABLES=glibc.malloc.hugetlb=1)
# The chaos run, started by tests/e2e/locking/random_faults_test.cpp.
file(GLOB chaos CONFIGURE_DEPENDS support/chaos/*.cpp support/chaos/*.h)
add_library(rr_chaos STATIC ${chaos})
target_link_libraries(rr_chaos PUBLIC rr_test_support)
target_precompile_headers(rr_chaos REUSE_FROM rr_doctest)
# What both executables of the e2e tier need.
add_library(rr_e2e INTERFACE)
target_link_libraries(rr_e2e INTERFACE rr_chaos rr_sim rr_model rr_test_support rr_cli rr_run rr_check)
target_sources(rr_e2e INTERFACE e2e/orphan_reaper.cpp)
rr_add_tests(e2e rr_e2e)
rr_add_tests(e2e_full rr_e2e)
# LD_PRELOAD modules for the program under test.
add_library(slow_exec MODULE support/preload/slow_exec.cpp)
add_library(late_reaping MODULE support/preload/late_reaping.cpp)
add_library(plain_vfork MODULE support/preload/plain_vfork.cpp)
add_library(next_minute MODULE support/preload/next_minute.cpp)
add_library(clock_ahead MODULE support/preload/clock_ahead.cpp)
add_library(crash MODULE support/preload/crash.cpp)
add_library(host_name MODULE support/preload/host_name.cpp)
add_library(guard_without_malloc MODULE support/preload/guard_without_malloc.cpp)
add_library(other_libcrypto MODULE support/preload/other_libcrypto.cpp)
target_link_options(other_libcrypto PRIVATE
  LINKER:--version-script=${CMAKE_CURRENT_SOURCE_DIR}/support/preload/other_libcrypto.map)
target_compile_definitions(rr_e2e INTERFACE
  RR_SLOW_EXEC="$<TARGET_FILE:slow_exec>" RR_LATE_REAPING="$<TARGET_FILE:late_reaping>"
  RR_NEXT_MINUTE="$<TARGET_FILE:next_minute>" RR_CLOCK_AHEAD="$<TARGET_FILE:clock_ahead>"
  RR_HOST_NAME="$<TARGET_FILE:host_name>" RR_GUARD_WITHOUT_MALLOC="$<TARGET_FILE:guard_without_malloc>"
  RR_PLAIN_VFORK="$<TARGET_FILE:plain_vfork>" RR_CRASH="$<TARGET_FILE:crash>"
  RR_OTHER_LIBCRYPTO="$<TARGET_FILE:other_libcrypto>")
add_dependencies(rr_e2e
  slow_exec late_reaping next_minute clock_ahead host_name guard_without_malloc plain_vfork crash other_libcrypto)

add_library(empty_module MODULE e2e/empty_module.cpp)
target_compile_definitions(rr_e2e INTERFACE RR_EMPTY_MODULE="$<TARGET_FILE:empty_module>")
add_dependencies(rr_e2e empty_module)

add_executable(probe e2e/probe.cpp)
target_link_libraries(probe PRIVATE rr_test_job)
add_dependencies(rr_e2e probe redlock-run)
target_compile_definitions(rr_e2e INTERFACE RR_GENERATOR="${CMAKE_GENERATOR}")

add_executable(flaky e2e/harness/flaky.cpp)
target_link_libraries(flaky PRIVATE rr_test_support)
target_precompile_headers(flaky REUSE_FROM rr_doctest)
add_dependencies(e2e_full flaky)
# A separate directory keeps its machine lock and retry log apart from those of the real tests.
set_target_properties(flaky PROPERTIES RUNTIME_OUTPUT_DIRECTORY flaky)
target_compile_definitions(e2e_full PRIVATE RR_FLAKY="$<TARGET_FILE:flaky>")

# For scripts/dev/fuzz. It requires the asan preset, which instruments the program's libraries for libFuzzer.
file(GLOB fuzz CONFIGURE_DEPENDS fuzz/*.cpp fuzz/*.h)
add_executable(fuzz EXCLUDE_FROM_ALL ${fuzz})
target_include_directories(fuzz PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(fuzz PRIVATE nlohmann_json::nlohmann_json)
target_link_options(fuzz PRIVATE -fsanitize=fuzzer)
rr_link_first(fuzz ${layers})

# Server-dependent tests also run with each version from scripts/deps/servers except the installed one,
# e.g. redis-8.cluster.
execute_process(COMMAND redis-server --version OUTPUT_VARIABLE installed ERROR_QUIET)
string(REGEX REPLACE "^Redis server v=([0-9]+).*" "redis-\\1" installed "${installed}")
foreach(server redis-7 redis-8 valkey-8)
  set(program "${PROJECT_SOURCE_DIR}/build/deps/servers/${server}")
  if(NOT EXISTS "${program}" OR server STREQUAL installed)
    continue()
  endif()
  foreach(name lua_lock_scripts lua_wait_queue client_errors lua_vs_simulator quorum tls sentinel cluster lock_release
      denied_keys occurrences_on_each_deployment pause server_changes)
    add_test(NAME ${server}.${name} COMMAND e2e --source-file=*/e2e/*/${name}_test.cpp)
    set_tests_properties(${server}.${name} PROPERTIES LABELS servers TIMEOUT ${timeout}
      ENVIRONMENT "RR_REDIS_SERVER=${program}" FAIL_REGULAR_EXPRESSION "test cases: +0 ")
  endforeach()
endforeach()

add_subdirectory(bench EXCLUDE_FROM_ALL)

# Builds all test executables.
add_custom_target(tests DEPENDS unit sim model e2e e2e_full)

add_test(NAME layers COMMAND "${PROJECT_SOURCE_DIR}/scripts/dev/check-layers")
add_test(NAME layers.self_test COMMAND "${PROJECT_SOURCE_DIR}/scripts/dev/check-layers" --self-test)
# These tests saturate the machine.
set_tests_properties(e2e.processes.fork_storm unit.os.process_tree_fork_storm PROPERTIES RUN_SERIAL TRUE)
# The demo has short leases, and chooses its ports without reserving them.
set_tests_properties(e2e.cli.demo PROPERTIES RUN_SERIAL TRUE)

# rr_start_early(COST NAME...): ctest starts the tests in descending order of cost. A NAME is a regular expression for
# the last part of a test's name.
function(rr_start_early cost)
  get_property(tests DIRECTORY PROPERTY TESTS)
  list(JOIN ARGN | names)
  list(FILTER tests INCLUDE REGEX "(^|\\.)(${names})$")
  set_tests_properties(${tests} PROPERTIES COST ${cost})
endfunction()
# The end-to-end tests mostly wait, so the unit tests are left to use the cores while the last of them finish.
rr_start_early(1 "e2e\\..*" "(redis|valkey)-.*")
rr_start_early(2 auto_ttl check_vs_runs held_or_paused_verdict lease_renewal lua_vs_job_model max_delay overdue quiet_cron_mail
  keeper quorum_during_job recipes_ci recipes_systemd script_cleanup stdout_and_stderr system_call_.* unkillable_processes wait_for_servers)
rr_start_early(3 "model\\..*" liveness merge_property random)
rr_start_early(4 cluster failed_requests lua_portability previous_release.* remind.* sentinel)
set_tests_properties(layers layers.self_test PROPERTIES LABELS layers)

get_property(targets DIRECTORY PROPERTY BUILDSYSTEM_TARGETS)
set_target_properties(${targets} PROPERTIES RR_PLAIN ON)
