#include "config/server_count.h"

#include <doctest/doctest.h>

#include <cstddef>

#include "support/base/text.h"

namespace redlock::config {
namespace {

TEST_CASE("only an even number of servers causes a warning") {
  for (const std::size_t odd : {std::size_t{1}, std::size_t{3}, std::size_t{5}}) {
    CHECK(server_count_warning(odd).empty());
  }
  CHECK(test::contains(server_count_warning(2), "use 1 or 3"));
  CHECK(test::contains(server_count_warning(4), "4 servers tolerate the loss of 1, the same as 3"));
  CHECK(test::contains(server_count_warning(6), "6 servers tolerate the loss of 2, the same as 5"));
}

}  // namespace
}  // namespace redlock::config
