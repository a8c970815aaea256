// The released versions that the tests use, and their programs. scripts/deps/released selects them
// from releases.txt, and builds them.
#pragma once

#include <doctest/doctest.h>

#include <algorithm>
#include <compare>
#include <cstddef>
#include <cstdlib>
#include <cstring>
#include <string>
#include <utility>
#include <vector>

#include "support/lock_run.h"
#include "support/skip.h"
#include "support/temp_dir.h"
#include "support/text.h"

namespace redlock::test {

/// A release or the program under test. A later version compares greater.
struct Version {
  /// As in releases.txt. The string must outlive the tests.
  const char* name;

  std::strong_ordering operator<=>(const Version& other) const {
    return ::strverscmp(name, other.name) <=> 0;
  }
  bool operator==(const Version& other) const { return std::is_eq(*this <=> other); }
};

/// The release with this name, as in "1.1.0"_v.
constexpr Version operator""_v(const char* name, std::size_t) {
  return {name};
}

/// The program under test. It follows all releases, because letters sort after digits.
inline constexpr Version kThisVersion{"this version"};

inline std::string name_of(Version version) {
  return version.name;
}

struct Release {
  std::string name;
  std::string program;
};

/// Whether the tests use every release, instead of the default selection.
inline bool uses_all_releases() {
  return std::getenv("RR_ALL_RELEASES") != nullptr;
}

/// The releases that scripts/deps/released selects, oldest first. They may not have been built.
inline const std::vector<Release>& selected_releases() {
  static const std::vector<Release> kSelected = [] {
    Launch script({RR_SOURCE_DIR "/scripts/deps/released", "--list"});
    if (uses_all_releases()) script.env("RR_ALL_RELEASES", "1");
    const ProcessResult list = script.run();
    REQUIRE_MESSAGE((list.termination == exit_with(0) && !list.out.empty()), list.err);

    std::vector<Release> releases;
    for (const std::string& line : lines_of(list.out)) {
      const std::size_t space = line.find(' ');
      releases.push_back({line.substr(0, space), line.substr(space + 1)});
    }
    return releases;
  }();
  return kSelected;
}

/// The selected releases from `oldest` on, in ascending order. Fails the test if there is none.
inline std::vector<Version> releases_since(Version oldest) {
  std::vector<Version> versions;
  for (const Release& release : selected_releases()) {
    const Version version{release.name.c_str()};
    if (version >= oldest) versions.push_back(version);
  }
  REQUIRE_MESSAGE(!versions.empty(), "releases.txt ends before ", name_of(oldest));
  return versions;
}

/// The same, followed by this version.
inline std::vector<Version> versions_since(Version oldest) {
  std::vector<Version> versions = releases_since(oldest);
  versions.push_back(kThisVersion);
  return versions;
}

/// Each selected release since `oldest` with this version, in both orders.
inline std::vector<std::pair<Version, Version>> pairs_since(Version oldest) {
  std::vector<std::pair<Version, Version>> pairs;
  for (const Version release : releases_since(oldest)) {
    pairs.emplace_back(release, kThisVersion);
    pairs.emplace_back(kThisVersion, release);
  }
  return pairs;
}

/// Fails the test for a release that is not selected, even if an earlier run has built it. A test
/// that needs a patch release must first require has_release_between().
inline std::string program_of(Version version) {
  if (version == kThisVersion) return binary();

  const auto release = std::ranges::find(selected_releases(), name_of(version), &Release::name);
  if (release == selected_releases().end())
    FAIL(name_of(version), " is not among the releases of scripts/deps/released --list");
  return release->program;
}

/// What `version` prints. Rewording a message does not change the released programs.
inline std::string wording_of(Version version, const std::string& current, const char* released) {
  return version == kThisVersion ? current : released;
}

/// Every selected release has been built.
inline Requirement has_released() {
  const auto is_built = [](const Release& release) { return exists(release.program); };
  return {std::ranges::all_of(selected_releases(), is_built),
          "the released versions (scripts/test -R e2e.compatibility builds them in a full clone)"};
}

/// A release in this range, which includes both ends, is selected.
inline Requirement has_release_between(Version first, Version last) {
  return {releases_since(first).front() <= last,
          "a release from " + name_of(first) + " to " + name_of(last) + " (RR_ALL_RELEASES=1)",
          /*may_always_skip=*/!uses_all_releases()};
}

}  // namespace redlock::test
