#include "sim/simulator/scenarios/scenario.h"

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <functional>
#include <sstream>
#include <vector>

#include "sim/simulator/scenarios/pattern.h"
#include "sim/simulator/world.h"

namespace redlock::sim {
namespace {

constexpr std::uint64_t kSeeds = 20;

/// A statement pattern and its handler. Assertions and expectations return whether they hold.
template <class Result>
struct Statement {
  const char* pattern;
  std::function<Result(World&, const Captured&)> handler;
};

void for_servers(World& world, const Captured& c, const std::function<void(Server&)>& what) {
  for (const std::size_t server : c.servers) what(*world.servers.at(server));
}

void for_links(World& world, const Captured& c, const std::function<void(Link&)>& what) {
  for (const auto& link : world.hosts.at(c.hosts.at(0))->links) {
    if (std::count(c.servers.begin(), c.servers.end(), link->server()) > 0) what(*link);
  }
}

Host& host(World& world, const Captured& c) {
  return *world.hosts.at(c.hosts.at(0));
}

void restart(World& world, const Captured& c, Memory memory) {
  for_servers(world, c, [&world, memory](Server& server) {
    server.crash(memory);
    world.schedule.in(Duration::milliseconds(20), [&server] { server.start(); });
  });
}

void fail_writes(World& world, const Captured& c, WriteFault fault) {
  for_servers(world, c, [fault](Server& server) { server.fail_writes(fault, TimePoint::never()); });
}

/// "ignoring TERM, waiting 5s, ..."
Command command_of(const Captured& c) {
  Command command;
  command.job.duration = c.times.at(0);
  command.job.exit_delay = Duration::milliseconds(5);
  std::istringstream options(c.rest);
  for (std::string option; std::getline(options, option, ',');) {
    const Words words = split_words(option);
    if (match("ignoring TERM", words, 0)) command.job.exits_on_signal = false;
    if (match("without waiting", words, 0)) command.wait = Duration();
    if (match("too late", words, 0)) command.late_in = Duration();
    if (const auto m = match("too late after TIME", words, 0)) command.late_in = m->times[0];
    if (match("on error run", words, 0)) command.runs_unlocked = true;
    if (const auto m = match("fallback after TIME", words, 0)) command.fallback = m->times[0];
    if (match("handling TERM", words, 0)) command.job.handles_signals = true;
    if (const auto m = match("child of TIME", words, 0)) command.job.child = m->times[0];
    if (match("unkillable", words, 0)) command.job.is_child_unkillable = true;
    if (match("leftover release", words, 0)) command.leftover = core::Leftover::release;
    if (match("failing", words, 0)) command.job.status = 1;
    if (match("not executable", words, 0)) command.job.executable = false;
    if (const auto m = match("ttl TIME", words, 0)) command.ttl = m->times[0];
    if (match("once for ...", words, 0)) command.occurrence = words.at(2);
    if (const auto m = match("NUMBER attempt|attempts", words, 0))
      command.max_starts = static_cast<std::uint32_t>(m->numbers[0]);
    if (const auto m = match("waiting TIME", words, 0)) command.wait = m->times[0];
    if (const auto m = match("outage limit TIME", words, 0)) command.outage_limit = m->times[0];
    if (const auto m = match("next time in TIME", words, 0)) command.next_time = m->times[0];
    if (match("polled", words, 0)) command.is_polled = true;
    if (const auto m = match("at most TIME", words, 0)) command.max_run = m->times[0];
    if (const auto m = match("slow to start by TIME", words, 0))
      command.job.max_start_delay = m->times[0];
  }
  return command;
}

const std::vector<Statement<void>> kActions = {
    {"HOST runs a job of TIME ...",
     [](World& w, const Captured& c) { host(w, c).begin(command_of(c)); }},
    {"all run a job of TIME ...",
     [](World& w, const Captured& c) {
       for (const auto& one : w.hosts) one->begin(command_of(c));
     }},
    {"NODES restart|restarts", [](World& w, const Captured& c) { restart(w, c, Memory::kept); }},
    {"NODES restart|restarts empty",
     [](World& w, const Captured& c) { restart(w, c, Memory::lost); }},
    {"NODES lose|loses HOST's key",
     [](World& w, const Captured& c) {
       const std::uint32_t slot = core::slot_of(host(w, c).attempt(), w.plan.slots);
       for_servers(w, c, [slot](Server& server) { server.evict_key(slot); });
     }},
    {"NODES save|saves",
     [](World& w, const Captured& c) { for_servers(w, c, [](Server& server) { server.save(); }); }},
    {"NODES restart|restarts from the snapshot",
     [](World& w, const Captured& c) { restart(w, c, Memory::stale); }},
    {"NODES go|goes down",
     [](World& w, const Captured& c) {
       for_servers(w, c, [](Server& server) { server.crash(Memory::kept); });
     }},
    {"NODES come|comes up",
     [](World& w, const Captured& c) {
       for_servers(w, c, [](Server& server) { server.start(); });
     }},
    {"NODES hang|hangs",
     [](World& w, const Captured& c) {
       for_servers(w, c, [](Server& server) { server.hang(TimePoint::never()); });
     }},
    {"NODES reply|replies TIME late",
     [](World& w, const Captured& c) {
       for_servers(w, c, [&c](Server& server) { server.reply_delay = c.times[0]; });
     }},
    {"NODES resume|resumes",
     [](World& w, const Captured& c) {
       for_servers(w, c, [](Server& server) { server.resume(); });
     }},
    {"NODES run|runs out of memory",
     [](World& w, const Captured& c) { fail_writes(w, c, WriteFault::out_of_memory); }},
    {"NODES reject|rejects writes",
     [](World& w, const Captured& c) { fail_writes(w, c, WriteFault::rejected); }},
    {"NODES lose|loses the replica",
     [](World& w, const Captured& c) { fail_writes(w, c, WriteFault::missing_replica); }},
    {"another client locks NODES for TIME",
     [](World& w, const Captured& c) {
       for_servers(w, c, [&c](Server& server) { server.set_foreign_key(c.times[0]); });
     }},
    {"the job is paused on NODES",
     [](World& w, const Captured& c) {
       for_servers(w, c, [](Server& server) { server.pause_job(Duration::infinite()); });
     }},
    {"the job is paused on NODES for TIME",
     [](World& w, const Captured& c) {
       for_servers(w, c, [&c](Server& server) { server.pause_job(c.times[0]); });
     }},
    {"the job is resumed on NODES",
     [](World& w, const Captured& c) {
       for_servers(w, c, [](Server& server) { server.resume_job(); });
     }},
    {"the clock of NODES is NUMBER ppm fast",
     [](World& w, const Captured& c) {
       for_servers(w, c, [&c](Server& server) { server.set_ppm(c.numbers[0]); });
     }},
    {"HOST is partitioned from NODES",
     [](World& w, const Captured& c) {
       for_links(w, c, [](Link& link) { link.block(Direction::both, TimePoint::never()); });
     }},
    {"HOST is partitioned from NODES for TIME",
     [](World& w, const Captured& c) {
       const TimePoint until = w.schedule.now() + c.times[0];
       for_links(w, c, [until](Link& link) { link.block(Direction::both, until); });
     }},
    {"HOST cannot receive from NODES",
     [](World& w, const Captured& c) {
       for_links(w, c, [](Link& link) { link.block(Direction::inbound, TimePoint::never()); });
     }},
    {"HOST cannot send to NODES",
     [](World& w, const Captured& c) {
       for_links(w, c, [](Link& link) { link.block(Direction::outbound, TimePoint::never()); });
     }},
    {"HOST's requests reach NODES TIME late",
     [](World& w, const Captured& c) {
       for_links(w, c, [&c](Link& link) { link.request_delay = c.times[0]; });
     }},
    {"HOST reaches NODES again",
     [](World& w, const Captured& c) { for_links(w, c, [](Link& link) { link.heal(); }); }},
    {"HOST's connection to NODES breaks",
     [](World& w, const Captured& c) {
       for_links(w, c, [](Link& link) { link.reset_connection(); });
     }},
    {"HOST's runner is paused",
     [](World& w, const Captured& c) { host(w, c).pause_runner(TimePoint::never()); }},
    {"HOST's runner resumes", [](World& w, const Captured& c) { host(w, c).runner.resume(); }},
    {"HOST's runner is killed", [](World& w, const Captured& c) { host(w, c).kill_runner(); }},
    {"HOST's guard is paused",
     [](World& w, const Captured& c) { host(w, c).guard.process.pause(TimePoint::never()); }},
    {"HOST's guard resumes",
     [](World& w, const Captured& c) { host(w, c).guard.process.resume(); }},
    {"HOST's guard is killed", [](World& w, const Captured& c) { host(w, c).guard.kill(); }},
    {"HOST gets TERM", [](World& w, const Captured& c) { host(w, c).signal(SIGTERM); }},
    {"HOST gets HUP", [](World& w, const Captured& c) { host(w, c).signal(SIGHUP); }},
    {"HOST loses its terminal", [](World& w, const Captured& c) { host(w, c).hang_up(); }},
    {"HOST is suspended", [](World& w, const Captured& c) { host(w, c).signal(SIGTSTP); }},
    {"the wall clock of HOST jumps by TIME",
     [](World& w, const Captured& c) { host(w, c).jump_wall_clock(c.times[0]); }},
    {"faults end", [](World& w, const Captured&) { w.end_faults(); }},
};

bool all_servers(World& w, const Captured& c, const std::function<bool(const Key*)>& fits) {
  return std::all_of(c.servers.begin(), c.servers.end(),
                     [&](std::size_t server) { return fits(w.servers.at(server)->key()); });
}

const std::vector<Statement<bool>> kAssertions = {
    {"NODES hold|holds HOST's key",
     [](World& w, const Captured& c) {
       const std::uint64_t run = host(w, c).run_id();
       return all_servers(w, c,
                          [run](const Key* key) { return key != nullptr && key->run == run; });
     }},
    {"NODES hold|holds no key",
     [](World& w, const Captured& c) {
       return all_servers(w, c, [](const Key* key) { return key == nullptr; });
     }},
    {"NODES hold|holds a foreign key",
     [](World& w, const Captured& c) {
       return all_servers(
           w, c, [](const Key* key) { return key != nullptr && key->run == kForeignClient; });
     }},
    {"HOST's job runs", [](World& w, const Captured& c) { return host(w, c).guard.job_alive(); }},
    {"HOST's job does not run",
     [](World& w, const Captured& c) { return !host(w, c).guard.job_alive(); }},
    {"no job runs",
     [](World& w, const Captured&) {
       return std::none_of(w.hosts.begin(), w.hosts.end(),
                           [](const auto& one) { return one->guard.job_alive(); });
     }},
};

bool ended_as(World& w, const Captured& c, core::Ending ending) {
  const auto& verdict = host(w, c).verdict;
  return verdict && verdict->ending == ending;
}

Statement<bool> ends(const char* pattern, core::Ending ending) {
  return {pattern, [ending](World& w, const Captured& c) { return ended_as(w, c, ending); }};
}

/// Times are relative to the start of the scenario.
TimePoint point(const Captured& c) {
  return TimePoint() + c.times.at(0);
}

const std::vector<Statement<bool>> kExpectations = {
    {"HOST ends with 0",
     [](World& w, const Captured& c) {
       return ended_as(w, c, core::Ending::command_exited) && host(w, c).verdict->value == 0;
     }},
    ends("HOST ends by the signal", core::Ending::command_killed),
    ends("HOST ends with held", core::Ending::held),
    ends("HOST ends with paused", core::Ending::paused),
    ends("HOST ends with already done", core::Ending::already_done),
    ends("HOST ends with exhausted", core::Ending::exhausted),
    ends("HOST ends with no quorum", core::Ending::unavailable),
    ends("HOST ends with misconfigured", core::Ending::misconfigured),
    ends("HOST ends with interrupted", core::Ending::interrupted),
    ends("HOST ends with max-run", core::Ending::max_run),
    ends("HOST ends with survivors", core::Ending::survivors),
    ends("HOST ends with lost", core::Ending::lost),
    {"HOST ends by TIME", [](World& w, const Captured& c) { return host(w, c).ended <= point(c); }},
    {"HOST ends after TIME",
     [](World& w, const Captured& c) { return host(w, c).ended > point(c); }},
    {"HOST's job begins by TIME",
     [](World& w, const Captured& c) { return host(w, c).job_began <= point(c); }},
    {"HOST's job begins after TIME",
     [](World& w, const Captured& c) {
       const TimePoint began = host(w, c).job_began;
       return began > point(c) && !began.is_never();
     }},
    {"HOST's job ends by TIME",
     [](World& w, const Captured& c) { return host(w, c).job_ended <= point(c); }},
    {"HOST's job ends before HOST's begins",
     [](World& w, const Captured& c) {
       return host(w, c).job_ended < w.hosts.at(c.hosts.at(1))->job_began;
     }},
    {"HOST's job begins within TIME of HOST's end",
     [](World& w, const Captured& c) {
       const TimePoint end = w.hosts.at(c.hosts.at(1))->job_ended;
       return !end.is_never() && host(w, c).job_began <= end + c.times.at(0);
     }},
    {"HOST never runs a job",
     [](World& w, const Captured& c) { return host(w, c).job_began.is_never(); }},
    {"NUMBER jobs|job",
     [](World& w, const Captured& c) {
       return w.counts.jobs == static_cast<std::uint64_t>(c.numbers[0]);
     }},
    {"some host runs a job", [](World& w, const Captured&) { return w.counts.jobs > 0; }},
    {"NUMBER errors|error",
     [](World& w, const Captured& c) { return std::ssize(w.mail.all()) == c.numbers[0]; }},
    {"HOST prints an error",
     [](World& w, const Captured& c) {
       return std::ranges::contains(w.mail.all(), c.hosts.at(0), &Mail::host);
     }},
    {"no lease is lost", [](World& w, const Captured&) { return w.counts.losses == 0; }},
};

using Setting = std::function<void(Plan&, const Captured&)>;
struct SettingStatement {
  const char* pattern;
  Setting handler;
};

const std::vector<SettingStatement> kSettings = {
    {"nodes NUMBER",
     [](Plan& plan, const Captured& c) { plan.servers = static_cast<std::size_t>(c.numbers[0]); }},
    {"hosts NUMBER",
     [](Plan& plan, const Captured& c) { plan.hosts = static_cast<std::size_t>(c.numbers[0]); }},
    {"ttl TIME",
     [](Plan& plan, const Captured& c) { plan.timing = core::Timing::for_ttl(c.times[0]); }},
    {"automatic ttl TIME",
     [](Plan& plan, const Captured& c) { plan.timing = core::Timing::for_auto_ttl(c.times[0]); }},
    {"slots NUMBER",
     [](Plan& plan, const Captured& c) { plan.slots = static_cast<std::uint32_t>(c.numbers[0]); }},
    {"min-hold TIME", [](Plan& plan, const Captured& c) { plan.min_hold = c.times[0]; }},
    {"once per TIME", [](Plan& plan, const Captured& c) { plan.once_per = c.times[0]; }},
    {"min-uptime TIME", [](Plan& plan, const Captured& c) { plan.min_uptime = c.times[0]; }},
    {"rolling faults", [](Plan& plan, const Captured&) { plan.fault_scope = FaultScope::rolling; }},
    {"network TIME", [](Plan& plan, const Captured& c) { plan.max_delay = c.times[0]; }},
    {"replicas TIME away", [](Plan& plan, const Captured& c) { plan.replica_delay = c.times[0]; }},
    {"wall clocks TIME apart",
     [](Plan& plan, const Captured& c) { plan.max_wall_skew = c.times[0]; }},
    {"every host lists NODES",
     [](Plan& plan, const Captured& c) { plan.views.assign(plan.hosts, c.servers); }},
};

class Interpreter {
 public:
  Interpreter(const std::string& scenario, const Defects& defects) {
    plan_.broken = defects;
    std::istringstream lines(scenario);
    for (std::string line; std::getline(lines, line);) read(line);
    // Matches the program's default.
    if (plan_.servers >= 3 && !min_uptime_given_) plan_.min_uptime = plan_.timing.ttl;
  }

  std::string run_scenario(std::uint64_t seed) {
    if (!failure_.empty()) return failure_;
    plan_.seed = seed;
    World world(plan_, true);
    for (const Line& line : actions_) {
      world.schedule.at(line.at, [this, &world, &line] { execute(world, line); });
    }
    // Everything must finish within 30 s of the last statement.
    const TimePoint end = last_ + Duration::seconds(30);
    while (world.checks.violations().empty() && failure_.empty() && world.step(end)) {
    }
    check_expectations(world);
    if (failure_.empty()) return {};
    failure_ += "\n(seed " + std::to_string(seed) + ")\n";
    for (const std::string& line : world.trace.lines()) failure_ += line + "\n";
    return failure_;
  }

 private:
  struct Line {
    TimePoint at;
    Words words;
    std::string text;
  };

  void read(const std::string& text) {
    Words words = split_words(text);
    if (words.empty() || words[0][0] == '#') return;
    if (words[0] == "expect") {
      words.erase(words.begin());
      expectations_.push_back({{}, words, text});
    } else if (const auto time = parse_time(words[0])) {
      words.erase(words.begin());
      actions_.push_back({TimePoint() + *time, words, text});
      last_ = std::max(last_, actions_.back().at);
    } else {
      read_settings(text);
    }
  }

  void read_settings(const std::string& text) {
    std::size_t begin = 0;
    while (begin < text.size()) {
      const std::size_t end = std::min(text.find("   ", begin), text.size());
      const Words words = split_words(text.substr(begin, end - begin));
      begin = end + 1;
      if (!words.empty()) set(words, text);
    }
  }

  void set(const Words& words, const std::string& text) {
    min_uptime_given_ = min_uptime_given_ || words[0] == "min-uptime";
    for (const SettingStatement& setting : kSettings) {
      if (const auto captured = match(setting.pattern, words, plan_.servers)) {
        setting.handler(plan_, *captured);
        return;
      }
    }
    failure_ = "syntax error: " + text;
  }

  void execute(World& world, const Line& line) {
    for (const auto& statement : kActions) {
      if (const auto captured = match(statement.pattern, line.words, plan_.servers)) {
        statement.handler(world, *captured);
        return;
      }
    }
    evaluate(world, line, kAssertions);
  }

  void evaluate(World& world, const Line& line, const std::vector<Statement<bool>>& statements) {
    if (!failure_.empty()) return;
    for (const auto& statement : statements) {
      if (const auto captured = match(statement.pattern, line.words, plan_.servers)) {
        if (!statement.handler(world, *captured)) failure_ = "assertion failed: " + line.text;
        return;
      }
    }
    failure_ = "syntax error: " + line.text;
  }

  void check_expectations(World& world) {
    const auto& violations = world.checks.violations();
    if (!violations.empty() && failure_.empty()) failure_ = violations[0].text;
    for (const Line& line : expectations_) evaluate(world, line, kExpectations);
  }

  Plan plan_ = [] {
    Plan plan;
    plan.max_suspension = Duration::infinite();
    plan.max_delay = Duration::milliseconds(1);
    plan.max_connect_time = Duration::milliseconds(5);
    plan.max_drift_ppm = 200;
    return plan;
  }();
  bool min_uptime_given_ = false;
  std::vector<Line> actions_;
  std::vector<Line> expectations_;
  TimePoint last_;
  std::string failure_;
};

}  // namespace

std::string run_scenario(const std::string& scenario, const Defects& defects) {
  for (std::uint64_t seed = 1; seed <= kSeeds; ++seed) {
    const std::string failure = Interpreter(scenario, defects).run_scenario(seed);
    if (!failure.empty()) return failure;
  }
  return {};
}

}  // namespace redlock::sim
