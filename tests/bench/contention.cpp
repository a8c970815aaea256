#include "contention.h"

#include <fcntl.h>
#include <hiredis/hiredis.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <fstream>
#include <memory>
#include <sstream>

#include "execution.h"

namespace redlock::bench {
namespace {

std::string query_info(std::uint16_t port, const std::string& section) {
  const std::unique_ptr<redisContext, decltype(&redisFree)> context(
      ::redisConnect("127.0.0.1", port), redisFree);
  if (!context || context->err != 0) fatal("cannot connect to the Redis server");
  const std::unique_ptr<void, decltype(&freeReplyObject)> reply(
      ::redisCommand(context.get(), "INFO %s", section.c_str()), freeReplyObject);
  const auto* const text = static_cast<const redisReply*>(reply.get());
  if (text == nullptr || text->str == nullptr) fatal("no reply to INFO from the Redis server");
  return {text->str, text->len};
}

double number_after(const std::string& text, const std::string& key) {
  const std::size_t at = text.find(key);
  return at == std::string::npos ? 0 : std::strtod(text.c_str() + at + key.size(), nullptr);
}

}  // namespace

std::string create_record(const std::string& work) {
  std::string record = work + "/sections";
  // A COMMAND that has outlived its killed contender must not write to the new file.
  ::unlink(record.c_str());
  std::ofstream(record).close();
  return record;
}

std::vector<Section> read_exclusive_sections(const std::string& record,
                                             const std::string& program) {
  std::vector<Section> sections;
  std::ifstream file(record, std::ios::binary);
  for (Section section; file.read(reinterpret_cast<char*>(&section), sizeof section);)
    sections.push_back(section);
  std::ranges::sort(sections, {}, &Section::began_ns);

  const auto overlap = [](const Section& a, const Section& b) { return b.began_ns < a.ended_ns; };
  if (std::ranges::adjacent_find(sections, overlap) != sections.end()) {
    fatal(program + " let two COMMANDs run at once");
  }
  return sections;
}

std::vector<double> ContentionResult::gaps() const {
  std::vector<double> gaps;
  for (std::size_t i = 1; i < sections.size(); ++i) {
    gaps.push_back(static_cast<double>(sections[i].began_ns - sections[i - 1].ended_ns) / 1e6);
  }
  return gaps;
}

double ContentionResult::inversions() const {
  double inverted = 0;
  double pairs = 0;
  for (std::size_t i = 0; i < sections.size(); ++i) {
    for (std::size_t j = i + 1; j < sections.size(); ++j, ++pairs) {
      inverted += sections[j].number < sections[i].number ? 1 : 0;
    }
  }
  return pairs == 0 ? 0 : inverted / pairs;
}

ContentionResult run_contention(const ContentionPlan& plan, const std::string& work) {
  const std::string record = create_record(work);
  std::vector<pid_t> pids;
  const double start_ms = clock_ms();
  for (int i = 0; i < plan.contenders; ++i) {
    std::vector<std::string> argv = plan.argv;
    argv.insert(argv.end(), {record, std::to_string(i), std::to_string(plan.section_ms)});
    pids.push_back(spawn(argv));
    const double due = start_ms + plan.spacing_ms * (i + 1);
    if (clock_ms() < due) ::usleep(static_cast<useconds_t>((due - clock_ms()) * 1e3));
  }
  for (const pid_t pid : pids) {
    int status = 0;
    ::waitpid(pid, &status, 0);
    if (!WIFEXITED(status) || WEXITSTATUS(status) != plan.expected_status) {
      fatal(plan.argv[0] + " ended with wait status " + std::to_string(status));
    }
  }
  const std::chrono::nanoseconds ended = std::chrono::steady_clock::now().time_since_epoch();
  ContentionResult result{read_exclusive_sections(record, plan.argv[0]), clock_ms() - start_ms,
                          ended.count()};
  const std::size_t expected = plan.expected_status == 0 ? pids.size() : 0;
  if (result.sections.size() != (plan.once ? 1 : expected)) fatal("wrong number of COMMANDs ran");
  return result;
}

/// Avoids total_commands_processed, which includes commands called by scripts.
ServerCost server_cost(std::uint16_t port) {
  ServerCost cost;
  const std::string cpu = query_info(port, "cpu");
  cost.cpu_ms = (number_after(cpu, "used_cpu_user:") + number_after(cpu, "used_cpu_sys:")) * 1e3;
  const std::string commands = query_info(port, "commandstats");
  for (const char* const name : {"eval", "evalsha", "subscribe", "unsubscribe"}) {
    cost.requests += number_after(commands, "cmdstat_" + std::string(name) + ":calls=");
  }
  return cost;
}

}  // namespace redlock::bench
