#pragma once

#include <doctest/doctest.h>

#include <string>

#include "sim/simulator/scenarios/scenario.h"

/// Runs a scenario and prints its trace on failure.
#define CHECK_SCENARIO(text)                        \
  do {                                              \
    const std::string failure = run_scenario(text); \
    CHECK_MESSAGE(failure.empty(), failure);        \
  } while (false)
