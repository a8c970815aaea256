// A small language for simulator scenarios.
//
//   servers 3   ttl 3s   hosts 2          settings, separated by three spaces
//   0s      a runs a job of 20s         an action or assertion at a given time
//   2s      server 1 restarts empty
//   6s      every server holds a's key
//   expect  a ends with 0               an expectation, evaluated at the end
//
// The statements are defined in scenario.cpp. Hosts are named a, b, c...; servers are numbered from
// 1. All checks in sim/simulator/checks/checks.h apply to every scenario.
#pragma once

#include <string>

#include "sim/simulator/plan.h"

namespace redlock::sim {

/// Runs the scenario with several seeds, which vary delays and clocks. Returns the first failure
/// with its trace, or an empty string on success.
std::string run_scenario(const std::string& scenario, const Defects& defects = {});

}  // namespace redlock::sim
