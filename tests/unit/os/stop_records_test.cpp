// The rule of one stop signal, on imaginary processes.
#include <doctest/doctest.h>

#include <cstddef>
#include <string>
#include <vector>

#include "os/stop_records.h"

namespace redlock::os::stop_records_test {
namespace {

constexpr Duration kGrace = Duration::seconds(5);

TimePoint at(int seconds) {
  return TimePoint::from_ns(0) + Duration::seconds(seconds);
}

/// A tree whose processes are named by letters. Each signal takes the processes for which it is
/// meant, and returns those that get it.
class Job {
 public:
  /// Starts with COMMAND, which is `c`.
  Job() { start('c'); }

  /// Without a `parent`, the process is an orphan.
  void start(char name, char parent = 0) {
    names_ += name;
    parents_ += parent;
  }
  void orphan(char name) { parents_[names_.find(name)] = 0; }

  std::string forward(int seconds, const std::string& scope) {
    return send(scope, [&](auto& tree) { records.on_forward(at(seconds), tree); });
  }
  std::string stop(int seconds, const std::string& scope) {
    return send(scope, [&](auto& tree) { records.on_stop(at(seconds), tree); });
  }
  std::string complete(const std::string& scope) {
    return send(scope, [&](auto& tree) { records.on_completion(tree); });
  }

  StopRecords records{kGrace};

 private:
  template <class Apply>
  std::string send(const std::string& scope, const Apply& apply) {
    std::vector<ListedProcess> processes(names_.size());
    std::vector<Recipient> tree(names_.size());
    for (std::size_t i = 0; i < names_.size(); ++i) {
      processes[i].pid = static_cast<unsigned char>(names_[i]);
      tree[i].process = &processes[i];
      tree[i].parent = parents_[i] == 0 ? nullptr : &tree[names_.find(parents_[i])];
      tree[i].selected = scope.contains(names_[i]);
    }

    apply(tree);

    std::string signalled;
    for (std::size_t i = 0; i < names_.size(); ++i) {
      if (tree[i].selected) signalled += names_[i];
    }
    return signalled;
  }

  std::string names_;
  std::string parents_;
};

TEST_CASE("a stop omits the processes of an earlier stop, however long ago") {
  Job job;
  job.start('a', 'c');
  job.start('d');
  CHECK(job.stop(0, "ca") == "ca");
  CHECK(job.stop(100, "cad") == "d");
  CHECK(job.stop(200, "cad") == "");
}

TEST_CASE("a forwarded signal is always sent, and does not let the records of a stop expire") {
  Job job;
  CHECK(job.forward(0, "c") == "c");
  CHECK(job.forward(1, "c") == "c");
  CHECK(job.stop(2, "c") == "");
  CHECK(job.forward(3, "c") == "c");
  CHECK(job.stop(100, "c") == "");
}

TEST_CASE("a stop omits the recipients of a forwarded signal only within its grace period") {
  for (const int seconds : {8, 9}) {
    Job job;
    job.start('w', 'c');
    job.forward(0, "c");
    job.forward(4, "c");
    CHECK(job.stop(seconds, "cw") == (seconds == 8 ? "w" : "cw"));
  }
}

TEST_CASE("a new process counts as a cleanup if its parent has the signal, or it is an orphan") {
  Job job;
  job.start('w', 'c');
  job.forward(0, "c");
  job.start('a', 'c');
  job.start('b', 'a');
  job.start('x', 'w');
  job.start('o');
  CHECK(job.stop(1, "cwabxo") == "wx");
}

TEST_CASE("a process that has missed the signal still gets it as an orphan") {
  Job job;
  job.start('w', 'c');
  job.stop(0, "c");
  job.orphan('w');
  CHECK(job.stop(1, "w") == "w");
}

TEST_CASE("a process that starts after the grace period is no cleanup for the next signal") {
  Job job;
  job.forward(0, "c");
  job.start('w', 'c');
  job.forward(5, "c");
  CHECK(job.stop(6, "cw") == "w");
}

TEST_CASE("a completion reaches each missed process once, and does not prolong the records") {
  Job job;
  job.start('w', 'c');
  CHECK(!job.records.has_only_forwarded());
  job.forward(0, "c");

  CHECK(job.complete("cw") == "w");
  CHECK(job.complete("cw") == "");
  CHECK(job.records.has_only_forwarded());

  CHECK(job.stop(5, "cw") == "cw");
  CHECK(!job.records.has_only_forwarded());
}

}  // namespace
}  // namespace redlock::os::stop_records_test
