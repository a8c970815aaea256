// The released versions in releases.txt, and the programs that scripts/deps/released builds of
// them.
#pragma once

#include <algorithm>
#include <climits>
#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "support/lock_run.h"
#include "support/skip.h"
#include "support/temp_dir.h"
#include "support/text.h"

namespace redlock::test {

/// The position of a release in releases.txt, or `current` for the program under test. A release
/// has an enumerator only if a test refers to it: these are the first with a stored format or a
/// feature.
enum class Version : int {
  format1,
  format2,
  format3,
  format4,
  format4_extended,
  auto_ttl,
  current = INT_MAX
};

struct Release {
  std::string name;
  std::string commit;
};

inline std::vector<Release> read_releases() {
  std::vector<Release> releases;
  for (const std::string& line :
       lines_of(read_file(RR_SOURCE_DIR "/tests/e2e/compatibility/releases.txt"))) {
    if (line.empty() || line.starts_with('#')) continue;
    const std::size_t space = line.find(' ');
    releases.push_back({line.substr(0, space), line.substr(space + 1)});
  }
  return releases;
}

inline const std::vector<Release> kReleases = read_releases();

/// `oldest` and all later releases, in ascending order.
inline std::vector<Version> releases_since(Version oldest) {
  std::vector<Version> versions;
  for (auto i = static_cast<std::size_t>(oldest); i < kReleases.size(); ++i)
    versions.push_back(static_cast<Version>(i));
  return versions;
}

/// The same, followed by the current version.
inline std::vector<Version> versions_since(Version oldest) {
  std::vector<Version> versions = releases_since(oldest);
  versions.push_back(Version::current);
  return versions;
}

/// Each release since `oldest` with the current version, in both orders.
inline std::vector<std::pair<Version, Version>> pairs_since(Version oldest) {
  std::vector<std::pair<Version, Version>> pairs;
  for (const Version release : releases_since(oldest)) {
    pairs.emplace_back(release, Version::current);
    pairs.emplace_back(Version::current, release);
  }
  return pairs;
}

inline std::string name_of(Version version) {
  if (version == Version::current) return "this version";
  return kReleases.at(static_cast<std::size_t>(version)).name;
}

inline std::string released_directory(Version version) {
  const std::string& commit = kReleases.at(static_cast<std::size_t>(version)).commit;
  return RR_SOURCE_DIR "/build/deps/released/" + commit.substr(0, 7) + "/";
}

inline std::string program_of(Version version) {
  return version == Version::current ? binary() : released_directory(version) + "redlock-run";
}

/// What `version` prints. Rewording a message does not change the released programs.
inline std::string wording_of(Version version, const std::string& current, const char* released) {
  return version == Version::current ? current : released;
}

inline Requirement has_released() {
  const auto is_built = [](Version release) { return exists(program_of(release)); };
  return {!kReleases.empty() && std::ranges::all_of(releases_since(Version::format1), is_built),
          "the released versions (scripts/test -R e2e.compatibility builds them in a full clone)"};
}

}  // namespace redlock::test
