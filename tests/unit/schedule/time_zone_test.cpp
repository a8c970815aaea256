// Selection and validation of the time zone. Requires tzdata.
#include <doctest/doctest.h>
#include <unistd.h>

#include <array>
#include <cstdint>
#include <ctime>
#include <filesystem>
#include <string>
#include <utility>

#include "schedule/time_zone.h"
#include "schedule/zone_name.h"
#include "support/base/temp_dir.h"
#include "support/base/text.h"
#include "support/base/wall_time.h"
#include "unit/schedule/civil_time.h"

namespace redlock::schedule {
namespace {

/// Replaces the environment with one variable for the lifetime of this object.
class ZoneEnvironment {
 public:
  explicit ZoneEnvironment(std::string variable) : variable_(std::move(variable)) { ::tzset(); }
  ZoneEnvironment(const ZoneEnvironment&) = delete;
  ZoneEnvironment& operator=(const ZoneEnvironment&) = delete;
  ~ZoneEnvironment() {
    environ = original_;
    ::tzset();
  }

 private:
  std::string variable_;
  std::array<char*, 2> array_ = {variable_.data(), nullptr};
  char** original_ = std::exchange(environ, array_.data());
};

std::int64_t july_offset(const char* cron_tz, const char* tz = nullptr) {
  const Result<UtcOffset> zone = time_zone(cron_tz, tz);
  REQUIRE_MESSAGE(zone.has_value(), zone.error().message);
  return zone.value()(from_unix(test::parse_utc("2024-07-01T00:00"))).count();
}

std::int64_t libc_july_offset() {
  // 2024-07-01. parse_utc() would reload the zone and hide a failure to restore it.
  const std::time_t time = 1'719'792'000;
  std::tm local{};
  return ::localtime_r(&time, &local)->tm_gmtoff;
}

TEST_CASE("the zone is CRON_TZ, then TZ, then the system's") {
  CHECK(july_offset("Europe/Berlin", "invalid") == 7200);
  CHECK(july_offset("", "Asia/Kolkata") == 19800);
  CHECK(july_offset(nullptr, ":America/St_Johns") == -9000);
  CHECK(july_offset(nullptr, "/usr/share/zoneinfo/Asia/Tokyo") == 32400);
  CHECK(july_offset(nullptr, "") == 0);
  const ZoneEnvironment without_tz("LANG=C");
  const std::int64_t system = libc_july_offset();
  const ZoneEnvironment with_tz("TZ=ABC-1:23");
  CHECK(july_offset(nullptr, nullptr) == system);
  CHECK(july_offset("/etc/localtime", "ABC-1:23") == system);
}

TEST_CASE("UTC and POSIX TZ strings work without tzdata") {
  const test::TempDir empty;
  const ZoneEnvironment environment("TZDIR=" + empty.path());
  for (const char* name : {"UTC", ":UTC", "Etc/UTC", "GMT", "UTC0"}) CHECK(july_offset(name) == 0);
  CHECK(july_offset("CET-1CEST,M3.5.0,M10.5.0/3") == 7200);
  CHECK(july_offset("<+0545>-5:45") == 20700);
  CHECK(july_offset("<-02>2<-01>,M3.5.0/-1,M10.5.0/0") == -3600);
  CHECK(july_offset("AAA+3BBB1:00:00,J60/26,300") == -3600);
  CHECK(july_offset("EST5EDT") == -14400);
  CHECK_FALSE(time_zone("Europe/Berlin", nullptr).has_value());
}

TEST_CASE("an unknown zone is an error that names the variable") {
  for (const std::string name :
       {"Europe/Berlim", "Europe", "zone.tab", "CEST", "+02:00", "A1", "UTC+25", "UTC+1:60",
        "Etc/GMT+99", "<+01-1", "CET-1 ", "CET-1CEST,M3.5.0", "CET-1CEST,M13.5.0,M10.5.0",
        "CET-1CEST,J1,J99x", "/dev/null"}) {
    CAPTURE(name);
    const Result<UtcOffset> zone = time_zone(name.c_str(), "UTC");
    REQUIRE_FALSE(zone.has_value());
    CHECK(test::contains(zone.error().message, "unknown time zone '" + name + "' in CRON_TZ"));
    CHECK(test::contains(time_zone(nullptr, name.c_str()).error().message, "' in TZ"));
  }
}

TEST_CASE("the error for an unknown zone names the package that is missing") {
  const test::TempDir dir;
  const ZoneEnvironment environment("TZDIR=" + dir.path());
  const auto advises = [](const std::string& name, const char* remedy) {
    return test::contains(time_zone(name.c_str(), nullptr).error().message, remedy) &&
           test::contains(shared_zone(name).error().message, remedy);
  };
  const auto install = [&dir](const std::string& area, const char* city) {
    std::filesystem::create_directory(dir.file(area));
    dir.write(area + "/" + city, "TZif");
  };
  // The names differ, because shared_zone() keeps its results.
  CHECK(advises("US/Alaska", "install tzdata"));
  install("America", "New_York");
  CHECK(advises("Asia/Calcutta", "install tzdata-legacy"));
  install("US", "Eastern");
  CHECK(advises("America/Coyhaique", "update tzdata"));
}

TEST_CASE("a zone lookup preserves the environment and the C library's zone") {
  for (const std::string variable : {"TZ=Asia/Tokyo", "TZ=ABC-1:23", "LANG=C"}) {
    const ZoneEnvironment environment(variable);
    char** const captured = environ;
    const std::int64_t offset = libc_july_offset();
    CHECK(july_offset("Pacific/Chatham") == 45900);
    CHECK(libc_july_offset() == offset);
    CHECK((environ == captured));
    CHECK(std::string(captured[0]) == variable);
    CHECK((captured[1] == nullptr));
  }
}

constexpr const char* kBerlinFile = "/usr/share/zoneinfo/Europe/Berlin";
constexpr const char* kBerlinRule = "CET-1CEST,M3.5.0,M10.5.0/3";

TEST_CASE("the zone name is that of the selected zone") {
  CHECK(zone_name("Europe/Berlin", "Asia/Tokyo") == "Europe/Berlin");
  CHECK(zone_name("", ":Asia/Tokyo") == "Asia/Tokyo");
  CHECK(zone_name(nullptr, kBerlinFile) == "Europe/Berlin");
  CHECK(zone_name("./Europe/../Europe/Berlin", nullptr) == "Europe/Berlin");
  CHECK(zone_name(kBerlinRule, nullptr) == kBerlinRule);
  for (const char* utc : {"", "GMT", "Etc/UTC", "Etc/Zulu", "UTC0", "/usr/share/zoneinfo/Etc/UTC"})
    CHECK(zone_name(nullptr, utc) == "UTC");
  const std::string system = zone_name(nullptr, nullptr);
  REQUIRE_FALSE(system.empty());
  CHECK(july_offset(system.c_str()) == july_offset(nullptr));
  CHECK(zone_name("/etc/localtime", "Asia/Tokyo") == system);
}

TEST_CASE("an unknown zone and an overlong rule have no name") {
  CHECK(zone_name("Europe/Berlim", "UTC").empty());
  const std::string longest = std::string(kMaxZoneNameBytes - 1, 'A') + "1";
  CHECK(zone_name(longest.c_str(), nullptr) == longest);
  CHECK(zone_name(("A" + longest).c_str(), nullptr).empty());
}

TEST_CASE("a link has the name of its first target in tzdata") {
  const test::TempDir dir;
  std::filesystem::create_symlink("/usr/share/zoneinfo/Arctic/Longyearbyen", dir.file("alias"));
  CHECK(zone_name(dir.file("alias").c_str(), nullptr) == "Arctic/Longyearbyen");
  std::filesystem::create_symlink(kBerlinFile, dir.file("inner"));
  std::filesystem::create_symlink("inner", dir.file("outer"));
  CHECK(zone_name(dir.file("outer").c_str(), nullptr) == "Europe/Berlin");
}

TEST_CASE("a copied zone file takes a name only from a file with the same content") {
  const test::TempDir dir;
  const std::string berlin = test::read_file(kBerlinFile);
  const std::string copy = dir.write("localtime", berlin);
  CHECK(name_zone_file(copy, dir.write("right", "Europe/Berlin\n")) == "Europe/Berlin");
  CHECK(name_zone_file(copy, dir.write("stale", "Europe/Paris\n")) == kBerlinRule);
  CHECK(name_zone_file(copy, dir.write("absolute", copy)) == kBerlinRule);
  CHECK(name_zone_file(copy, dir.file("missing")) == kBerlinRule);
  std::filesystem::create_directory(dir.file("zoneinfo"));
  CHECK(name_zone_file(dir.write("zoneinfo/Japan", berlin), "") == kBerlinRule);
  CHECK(name_zone_file(dir.write("truncated", berlin.substr(0, 100)), "").empty());
}

TEST_CASE("a name whose meaning depends on the host is not used") {
  const test::TempDir dir;
  const ZoneEnvironment environment("TZDIR=" + dir.path());
  for (const char* name : {"UTC", "localtime", "posixrules"})
    CHECK(name_zone_file(dir.write(name, test::read_file(kBerlinFile)), "") == kBerlinRule);
}

}  // namespace
}  // namespace redlock::schedule
