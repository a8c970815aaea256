#include <doctest/doctest.h>

#include <set>
#include <string>

#include "render/metrics_file.h"

namespace redlock::render::metric_label_test {
namespace {

TEST_CASE("different names have different labels") {
  std::set<std::string> names{""};
  for (int length = 0; length < 4; ++length) {
    for (const std::string& name : std::set(names)) {
      for (const char* part : {"\n", "\xc3", "\xa4", "\\", "\"", "x0a", "\\x5c", "\\xc3", "\\xa4"})
        names.insert(name + part);
    }
  }
  std::set<std::string> labels;
  for (const std::string& name : names) labels.insert(metric_label("name", name));
  CHECK(labels.size() == names.size());
}

TEST_CASE("control characters and the names of systemd units keep their labels") {
  CHECK(metric_label("name", "a\n\"\\") == R"(name="a\\x0a\"\\")");
  CHECK(metric_label("name", R"(a\x2db\xc3\xa4)") == R"(name="a\\x2db\\xc3\\xa4")");
}

}  // namespace
}  // namespace redlock::render::metric_label_test
