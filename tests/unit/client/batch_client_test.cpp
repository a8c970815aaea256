#include "client/batch_client.h"

#include <doctest/doctest.h>

#include <string>

#include "base/time.h"
#include "redis/query.h"
#include "redis/reply.h"

namespace redlock::client {
namespace {

/// Sends the one command of `handler`, and returns the batch that follows its `reply`.
redis::Query::Batch batch_after(FixedBatch& handler, const redis::Reply& reply) {
  REQUIRE(handler.next({}, Duration()).size() == 1);
  return handler.next({reply}, Duration());
}

TEST_CASE("an unknown command, also in a script, is followed by ROLE and keeps its error") {
  const redis::Reply master{.kind = redis::Reply::Kind::array,
                            .elements = {{.kind = redis::Reply::Kind::text, .text = "master"}}};
  for (const char* const text :
       {"ERR unknown command 'EVAL'", "ERR Unknown Redis command called from script"}) {
    const std::string error = text;
    CAPTURE(error);
    FixedBatch handler({redis::Command{"EVAL", "return 1", "0"}}, 0);
    CHECK(batch_after(handler, {.kind = redis::Reply::Kind::error, .text = error}) ==
          redis::Query::Batch{redis::Command{"ROLE"}});

    CHECK(handler.next({master}, Duration()).empty());
    CHECK(!handler.failure);
    REQUIRE(handler.replies.size() == 1);
    CHECK(handler.replies.front().text == error);
  }
}

TEST_CASE("another error, or a value that resembles an unknown command, is not followed by ROLE") {
  for (const redis::Reply& reply :
       {redis::Reply{.kind = redis::Reply::Kind::error, .text = "NOPERM no permissions"},
        redis::Reply{.kind = redis::Reply::Kind::text, .text = "ERR unknown command 'EVAL'"}}) {
    CAPTURE(reply.text);
    FixedBatch handler({redis::Command{"EVAL", "return 1", "0"}}, 0);
    CHECK(batch_after(handler, reply).empty());
  }
}

}  // namespace
}  // namespace redlock::client
