// Runs the manual's fencing examples verbatim. Each must reject a former holder's write, and must
// accept that write once its fencing condition is removed.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "support/jobs/quorum_job.h"
#include "support/manual/document.h"
#include "support/program/lock_run.h"

namespace redlock::test {
namespace {

std::string fencing_example(const std::string& text) {
  return code_block(kLimitsPage, kWholePage, text);
}

std::string replaced(std::string text, const std::string& what, const std::string& by) {
  const std::size_t at = text.find(what);
  REQUIRE_MESSAGE(at != std::string::npos, what);
  return text.replace(at, what.size(), by);
}

/// A directory of example programs that comes first in PATH.
class Examples {
 public:
  Examples() {
    // The examples use the default local server; redirect them to the test server.
    add("redis-cli", "#!/bin/sh\nPATH=${PATH#*:} exec redis-cli -p " +
                         std::to_string(server_.port()) + " \"$@\"\n");
  }

  void add(const std::string& name, const std::string& script) const {
    dir_.write(name, script, 0755);
  }
  Launch in_directory(Launch launch) const {
    return launch.cwd(dir_.path())
        .env("PATH", dir_.path() + ":/usr/local/bin:/usr/bin:/bin:/usr/sbin:/sbin");
  }
  ProcessResult shell(const std::string& command) const {
    return in_directory(Launch({"sh", "-c", command})).run();
  }

  /// `write N` stores a number and `read` prints it. A holder writes 1 and 2, then loses the lock
  /// undetected, as it renews only every 20 s. The next holder writes 3; the first then tries 4.
  ProcessResult write_late(const std::string& write, const std::string& read) {
    const auto stored = [&] { return shell(read).out; };
    const std::string go = dir_.file("go");
    Run former = job(kNoRenewal, write + " 1 && " + write + " 2 && touch ready && " +
                                     "until [ -e go ]; do sleep 0.02; done; " + write + " 4")
                     .start();
    REQUIRE_MESSAGE(wait_until([this] { return exists(dir_.file("ready")); }), former.err());
    CHECK(stored() == "2\n");
    server_.del(kJobKey);
    CHECK_EXIT(job({}, write + " 3").run(), exit_with(0));
    CHECK(stored() == "3\n");
    touch(go);
    return former.wait();
  }

  void check_rejected(const std::string& write, const std::string& read,
                      const std::string& message) {
    const ProcessResult late = write_late(write, read);
    INFO("stderr: ", late.err);
    CHECK(late.termination != exit_with(0));
    CHECK(late.termination != exit_with(122));  // the status is that of the write
    CHECK(contains(late.err, message));
    CHECK(shell(read).out == "3\n");
    CHECK_EXIT(job({}, write + " 5").run(), exit_with(0));
    CHECK(shell(write + " 6").termination != exit_with(0));  // without any lock
    CHECK(shell(read).out == "5\n");
  }

  void check_accepted(const std::string& write, const std::string& read) {
    CHECK_EXIT(write_late(write, read), exit_with(0));
    CHECK(shell(read).out == "4\n");
  }

 private:
  Launch job(std::vector<std::string> options, const std::string& command) const {
    options.insert(options.end(), {"job", "sh", "-c", command});
    return in_directory(redlock(server_, options));
  }

  RedisServer server_;
  TempDir dir_;
};

TEST_CASE("the SQL example rejects a former holder because of the trigger's condition") {
  const std::string tables = fencing_example("CREATE TABLE total");
  const std::string job = fencing_example("# set-total NUMBER, in a database");
  const std::string read = "sqlite3 report.db 'SELECT amount FROM total'";
  for (const bool checked : {true, false}) {
    Examples examples;
    examples.add("set-total", job);
    const std::string text = checked ? tables : replaced(tables, "new.last < old.last", "0");
    CHECK_EXIT(examples.shell(text), exit_with(0));
    if (checked) {
      examples.check_rejected("set-total", read, "a later holder has written");
    } else {
      examples.check_accepted("set-total", read);
    }
  }
}

TEST_CASE("the Redis example rejects a former holder because of the script's condition") {
  const std::string job = fencing_example("# set-total NUMBER, in Redis");
  const std::string read = "redis-cli GET '{total}'";
  Examples examples;
  examples.add("set-total", job);
  examples.check_rejected("set-total", read, "set-total: a later holder has written");
  Examples unchecked;
  unchecked.add("set-total", replaced(job, "tonumber(ARGV[1]) < tonumber(last)", "false"));
  unchecked.check_accepted("set-total", read);
}

TEST_CASE("the file example rejects a former holder because of its fencing condition") {
  const std::string put = fencing_example("# put FILE: ");
  const std::string write = "#!/bin/sh\necho \"$1\" | put out\n";
  Examples examples;
  examples.add("put", put);
  examples.add("write", write);
  examples.check_rejected("write", "cat out", "put: out: too late");
  Examples unchecked;
  unchecked.add("put", replaced(put, "[ \"$REDLOCK_FENCE\" -ge \"${last:-0}\" ]", "true"));
  unchecked.add("write", write);
  unchecked.check_accepted("write", "cat out");
}

}  // namespace
}  // namespace redlock::test
