# Programs for scripts/bench. Built only by target `bench`.
enable_language(C)

add_executable(bench EXCLUDE_FROM_ALL
  bench.cpp cost.cpp execution.cpp holding.cpp monitor.cpp peers.cpp phases.cpp contention.cpp
  once.cpp waiting.cpp busy.cpp delays.cpp
  # Not through rr_test_support, which would build the program and most of the test harness.
  ../support/network/loopback.cpp ../support/network/proxy.cpp)
target_link_libraries(bench PRIVATE rr_options rr_test_job PkgConfig::HIREDIS fmt::fmt-header-only)

# Baselines, and stand-ins for COMMAND.
foreach(name floor floor_tls pubsub section stamp)
  add_executable(${name} EXCLUDE_FROM_ALL ${name}.c)
  target_compile_options(${name} PRIVATE -O2 -Wall -Wextra)
endforeach()
target_link_libraries(floor_tls PRIVATE PkgConfig::HIREDIS)
add_dependencies(bench floor floor_tls pubsub section stamp)
