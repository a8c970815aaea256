// The two programs that the compatibility tests compare. scripts/deps/previous-release builds the
// earlier one.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "support/base/temp_dir.h"
#include "support/program/lock_run.h"
#include "support/runner/skip.h"

namespace redlock::test {

enum class Version { previous, current };

inline const std::vector<Version> kBothVersions{Version::previous, Version::current};
inline const std::vector<std::pair<Version, Version>> kBothOrders{
    {Version::previous, Version::current}, {Version::current, Version::previous}};

inline std::string name_of(Version version) {
  return version == Version::previous ? "the previous release" : "this version";
}

inline std::string program_of(Version version) {
  return version == Version::previous ? RR_SOURCE_DIR "/build/deps/previous-release/redlock-run"
                                      : binary();
}

inline Requirement has_previous_release() {
  return {exists(program_of(Version::previous)),
          "the previous release (scripts/test -R e2e.compatibility builds it in a full clone)"};
}

}  // namespace redlock::test
