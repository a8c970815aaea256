// The programs that scripts/deps/released builds.
#pragma once

#include <string>

#include "support/lock_run.h"
#include "support/skip.h"
#include "support/temp_dir.h"

namespace redlock::test {

/// The two builds of 0.1.0, then 1.0.0, 1.1.0, 1.2.0 and the program under test.
enum class Version { format1, format2, format3, format4, format4_extended, current };

inline std::string released_directory(Version version) {
  constexpr const char* kCommits[] = {"2669b63/", "e4b2983/", "3d989a3/", "02096af/", "07cca79/"};
  return std::string(RR_SOURCE_DIR "/build/deps/released/") + kCommits[static_cast<int>(version)];
}

inline std::string program_of(Version version) {
  return version == Version::current ? binary() : released_directory(version) + "redlock-run";
}

/// What `version` prints. Rewording a message does not change the released programs.
inline std::string wording_of(Version version, const std::string& current, const char* released) {
  return version == Version::current ? current : released;
}

inline Requirement has_released() {
  return {exists(program_of(Version::format1)) && exists(program_of(Version::format2)) &&
              exists(program_of(Version::format3)) && exists(program_of(Version::format4)) &&
              exists(program_of(Version::format4_extended)),
          "the released versions (scripts/test -R e2e.compatibility builds them in a full clone)"};
}

}  // namespace redlock::test
