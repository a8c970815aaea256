// Differential test: random requests go to the Lua scripts on a real server and to the server
// models of the simulator (sim/simulator/server.h) and the model checker (model/serve.h). Replies,
// stored data and notifications must be equal after every step. RR_REDIS_MODEL_SEED=N runs a single
// sequence.
#include <doctest/doctest.h>
#include <fmt/format.h>
#include <hiredis/hiredis.h>

#include <algorithm>
#include <cstdlib>
#include <memory>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "model/serve.h"
#include "redis/reply.h"
#include "sim/simulator/world.h"
#include "store/formats.h"
#include "store/history.h"
#include "store/incident_notices.h"
#include "store/lease_replies.h"
#include "store/lease_scripts.h"
#include "store/occurrences.h"
#include "store/pause.h"
#include "support/base/wall_time.h"
#include "support/runner/test_size.h"
#include "support/servers/redis_server.h"

namespace redlock::test::redis_model {
namespace {

using core::ReplyCode;
using core::RequestKind;

constexpr std::uint64_t kSequences = 60;
/// The sequences after this one use occurrences.
constexpr std::uint64_t kLastPlainSequence = 40;
/// IDs that are prefixes of each other, need encoding or are special in Lua patterns.
constexpr const char* kIdSuffixes[] = {"", ".", " %\t\n["};
/// Keeps fencing tokens within the model checker's eight bits.
constexpr int kSteps = 150;

/// Precedes each script and makes it independent of real time. TTLs are stored in the hash `ttl`,
/// where only kAdvanceClock decrements them, and the uptime in the key `uptime`.
constexpr const char* kVirtualClock = R"lua(
local real = redis
local function call(command, key, value, ...)
  if command == 'INFO' then
    local uptime = 'uptime_in_seconds:' .. real.call('GET', 'uptime')
    return (real.call('INFO', key):gsub('uptime_in_seconds:%d+', uptime))
  elseif command == 'TIME' then
    return real.call('TIME')
  elseif command == 'PTTL' then
    return tonumber(real.call('HGET', 'ttl', key)) or real.call('PTTL', key)
  elseif command == 'PEXPIRE' then
    if real.call('EXISTS', key) == 0 then return 0 end
    real.call('HSET', 'ttl', key, value)
    return 1
  elseif command == 'SET' then
    local option, ttl = ...
    assert(select('#', ...) == (option == 'PX' and 2 or 0))
    if ttl then real.call('HSET', 'ttl', key, ttl) else real.call('HDEL', 'ttl', key) end
    return real.call('SET', key, value)
  end
  local reply = real.call(unpack({command, key, value, ...}))
  if real.call('EXISTS', key) == 0 then real.call('HDEL', 'ttl', key) end
  return reply
end
local redis = {call = call, pcall = call}
)lua";

constexpr const char* kAdvanceClock = R"lua(
for _, key in ipairs(redis.call('HKEYS', 'ttl')) do
  if redis.call('HINCRBY', 'ttl', key, -ARGV[1]) <= 0 then
    redis.call('HDEL', 'ttl', key)
    redis.call('DEL', key)
  end
end
)lua";

std::string run_id_of(std::uint64_t run) {
  return fmt::format("{:08x}{:024}", run, 0);
}

/// The value that a real server stores for `key`.
std::string stored_value(const sim::Key& key) {
  if (key.run == sim::kForeignClient) return "another client";
  if (key.run == sim::kPause) return "paused by " + store::format_origin({"host", 1, from_unix(1)});
  if (key.attempt == core::Attempt()) return run_id_of(key.run) + ".0";
  return store::make_token(run_id_of(key.run), key.attempt, {"host", 1, from_unix(1)}).get() +
         (key.finished ? "+" : "");
}

/// Reduces a holder or holder ID from either side to RUNID[.ATTEMPT].
std::string normalize(const std::string& holder) {
  if (holder.starts_with("another client")) return "another client";
  if (holder.starts_with("pause")) return "pause";
  if (!holder.starts_with("run(")) return holder.substr(0, holder.find('@'));
  std::size_t digits = 0;
  const std::uint64_t run = std::stoull(holder.substr(4), &digits);
  return run_id_of(run) + holder.substr(0, holder.find('+')).substr(5 + digits);
}

std::string format_starts(const core::Starts& starts) {
  std::string text;
  for (const core::Start& start : starts) text += "\t" + store::format_start(start);
  return text;
}

core::Start make_start(std::uint64_t run, core::Attempt attempt, core::Start::State state) {
  const bool failed = state == core::Start::State::failed;
  return {.run = sim::run_name(run),
          .attempt = attempt,
          .state = state,
          .result = failed ? "failure" : "",
          .value = failed ? 3 : 0,
          .token = stored_value({run, attempt, {}, {}})};
}

/// Maps the runs 1 to 4 to the model checker's clients and their runs.
model::Sender sender_of(std::uint64_t run, std::uint64_t floor = 0) {
  return {static_cast<std::uint8_t>(run % 2), static_cast<std::uint8_t>((run + 1) / 2),
          static_cast<std::uint8_t>(floor)};
}

/// The model checker's tag for a run name or a run ID.
std::uint8_t tag_of(const std::string& run) {
  const model::Sender sender = sender_of(std::stoull(normalize(run).substr(0, 8), nullptr, 16));
  return model::tag_of(sender.client, sender.run);
}

model::Record pack_starts(const core::Starts& starts, std::uint8_t viewer) {
  model::Record record;
  for (const core::Start& start : starts) {
    record.at(model::relative_to(viewer, tag_of(start.run))) = {start.attempt.get(), start.state};
  }
  return record;
}

model::RecordRequest pack_request(const core::Request& request, std::uint8_t viewer) {
  model::RecordRequest packed;
  if (request.reads_starts) {
    packed.limit = request.max_starts == 0 ? model::RecordRequest::kNoLimit
                                           : static_cast<std::uint8_t>(request.max_starts);
  }
  if (request.start) {
    packed.start = {request.start->attempt.get(), request.start->state};
    packed.run = model::relative_to(viewer, tag_of(request.start->run));
  }
  return packed;
}

std::string format_outcome(const core::Outcome& o) {
  std::string text = fmt::format(
      "result={} fence={} raised={} ttl={} holder={} id={} notifies={} running={} finished={} "
      "score={} ahead={} subscribed={} identified={} slots=",
      static_cast<int>(o.reply_code), o.fence.get(), o.raised, o.holder.remaining.ms(),
      normalize(o.holder.value.token), normalize(o.holder.id), o.holder.notifies_next,
      o.holder.is_running, o.holder.is_retained, o.queue_entry.ticket, o.queue_entry.ahead,
      o.queue_entry.subscribed, !o.server_id.empty());
  for (const std::string& holder : o.holder.slots) text += normalize(holder) + ",";
  text +=
      fmt::format(" paused={} kind={}", o.holder.is_pause, static_cast<int>(o.holder.value.kind));
  if (o.holder.slot_remaining) text += fmt::format(" slot_ttl={}", o.holder.slot_remaining->ms());
  if (const std::optional<core::PastRun>& run = o.previous_run) {
    text += fmt::format(" previous={} age={} unfinished={}", normalize(run->id).substr(0, 8),
                        run->age.ms(), run->unfinished);
  }
  if (!o.starts) return text;
  text += " starts=" + format_starts(*o.starts);
  for (const core::Start& start : *o.starts)
    text += fmt::format(" {}.{}", normalize(start.run), start.attempt.get());
  return text;
}

redis::Reply convert(const Reply& reply) {
  REQUIRE_MESSAGE(reply.kind != Reply::Kind::error, reply.text);
  redis::Reply result{.integer = reply.integer, .text = reply.text};
  if (reply.kind == Reply::Kind::integer) result.kind = redis::Reply::Kind::integer;
  if (reply.kind == Reply::Kind::text) result.kind = redis::Reply::Kind::text;
  if (reply.kind == Reply::Kind::array) result.kind = redis::Reply::Kind::array;
  for (const Reply& element : reply.elements) result.elements.push_back(convert(element));
  return result;
}

/// One connection that subscribes on behalf of all runs.
class PubSubClient {
 public:
  explicit PubSubClient(std::uint16_t port)
      : context_(::redisConnect("127.0.0.1", port), ::redisFree) {}

  /// Returns "CHANNEL PAYLOAD" for each message that arrives before the command's reply.
  std::multiset<std::string> command(const char* name, const std::string& argument) {
    REQUIRE(::redisAppendCommand(context_.get(), "%s %s", name, argument.c_str()) == REDIS_OK);
    std::multiset<std::string> messages;
    while (true) {
      void* raw = nullptr;
      REQUIRE(::redisGetReply(context_.get(), &raw) == REDIS_OK);
      const std::shared_ptr<redisReply> reply(static_cast<redisReply*>(raw), ::freeReplyObject);
      if (reply->elements != 3 || std::string(reply->element[0]->str) != "message") return messages;
      messages.insert(fmt::format("{} {}", reply->element[1]->str, reply->element[2]->str));
    }
  }

 private:
  std::unique_ptr<redisContext, void (*)(redisContext*)> context_;
};

class Sequence {
 public:
  Sequence(RedisServer& server, std::uint64_t seed)
      : server_(server),
        pubsub_(server.port()),
        random_(seed),
        basic_(seed % 4 == 0),
        once_(seed > kLastPlainSequence),
        run_count_(basic_ || pick(2) == 0 ? 3 : 12),
        world_(random_plan()),
        node_(*world_.servers[0]) {
    server_.command({"FLUSHALL"});
    // A name per sequence, because the previous subscriptions may not have been closed yet.
    identity_.key = LockKey(fmt::format("lock:{}", seed));
    identity_.slots = store::slot_keys(identity_.key, world_.plan.slots, pick(2) == 0);
    identity_.ttl = world_.plan.timing.ttl;
    identity_.min_uptime = world_.plan.min_uptime;
    identity_.multiple_servers = world_.plan.servers > 1;
  }

  void step() {
    const std::uint32_t choice = pick(100);
    if (choice < 12) {
      // Multiples of 100 ms reach expiry times exactly. The long step expires the wait queue.
      advance_clock(choice == 0 ? 90'000 : 100 * (1 + pick(7)));
    } else if (choice < 13) {
      restart();
    } else if (choice < 14 && !basic_) {
      set_foreign_key();
    } else if (choice < 18 && !basic_) {
      unsubscribe(1 + pick(run_count_));
    } else if (choice < 22 && !basic_) {
      // Fills the queue beyond the eight waiters that a release considers.
      for (std::uint32_t i = 0; i < run_count_; ++i) execute(random_request(RequestKind::queue));
    } else if (choice < 26 && !basic_ && world_.plan.slots == 1) {
      pick(3) == 0 ? pause_job() : resume_job();
    } else if (choice < 30 && !basic_ && once_) {
      add_notice();
    } else if (choice >= 97 && once_) {
      ++generation_;
      checker_.record = {};
    } else if (choice == 96 && once_ && !basic_) {
      // This expires the history, but not the record.
      advance_clock(store::kHistoryTtl.ms() * (1 + pick(5)));
    } else {
      constexpr RequestKind kinds[] = {
          RequestKind::acquire, RequestKind::acquire, RequestKind::heal, RequestKind::renew,
          RequestKind::release, RequestKind::release, RequestKind::queue};
      execute(random_request(kinds[pick(basic_ ? 6 : 7)]));
    }
    compare_state();
  }

  /// Sends a release that records a start.
  void record(const std::string& id, std::uint64_t run, core::Start::State state) {
    const core::Attempt attempt(1);
    execute({.request = {.kind = RequestKind::release,
                         .attempt = attempt,
                         .start = make_start(run, attempt, state)},
             .run = run,
             .sent = {},
             .occurrence = id});
    compare_state();
  }

  /// The steps so far, for failure messages.
  std::string transcript;
  std::set<std::pair<RequestKind, ReplyCode>> covered;

 private:
  /// A number in [0, count).
  std::uint32_t pick(std::uint32_t count) { return static_cast<std::uint32_t>(random_() % count); }

  sim::Plan random_plan() {
    sim::Plan plan;
    plan.hosts = 0;
    plan.max_drift_ppm = 0;
    plan.servers = 1 + pick(2);
    plan.slots = basic_ || once_ ? 1 : 1 + pick(3);
    plan.min_uptime = Duration::seconds(pick(2));
    return plan;
  }

  sim::Message random_request(RequestKind kind) {
    sim::Message message;
    core::Request& request = message.request;
    request.kind = kind;
    request.attempt = core::Attempt(1 + pick(12));
    message.run = 1 + pick(run_count_);
    // Favor the current holder, which uniform choices would rarely match.
    const std::uint32_t slot = core::slot_of(request.attempt, world_.plan.slots);
    const sim::Key* const key = node_.key(slot);
    if (key != nullptr && key->run != sim::kForeignClient && key->run != sim::kPause &&
        pick(kind == RequestKind::queue ? 8 : 2) == 0) {
      message.run = key->run;
      if (key->attempt != core::Attempt() && pick(4) != 0) request.attempt = key->attempt;
    }
    const auto near_counter = [&] {
      const std::uint64_t value =
          std::max<std::uint64_t>(node_.fencing_counter(slot), 3) - 3 + pick(7);
      return basic_ ? std::min<std::uint64_t>(value, 100) : value;
    };
    message.floor = near_counter();
    if (pick(3) != 0) request.fence = FencingToken(near_counter());
    if (pick(2) == 0) request.end.emplace();
    message.keeps_history = pick(4) != 0;
    if (once_ && pick(6) != 0) add_occurrence(message);
    if (basic_) return message;
    if (kind == RequestKind::acquire) request.checks_pause = pick(4) != 0;
    if (kind == RequestKind::queue) request.checks_pause = pick(4) == 0;
    // Lua's default number format loses digits above 10^14.
    if (pick(50) == 0) message.floor = 1'700'000'000'000'001;
    if (pick(3) == 0) request.ticket = near_counter();
    request.hand_over = kind == RequestKind::release && pick(3) != 0;
    if (pick(4) == 0) request.keep = Duration::milliseconds(100) * (1 + pick(20));
    if (kind == RequestKind::release && pick(10) == 0) request.keep = Duration::infinite();
    return message;
  }

  void add_occurrence(sim::Message& message) {
    using enum core::Start::State;
    core::Request& request = message.request;
    message.occurrence = std::to_string(generation_) + kIdSuffixes[basic_ ? 0 : pick(3)];
    if (request.kind == RequestKind::release) {
      constexpr core::Start::State states[] = {cancelled, cancelled, failed, failed, succeeded};
      // A reader copies the success of another run.
      const std::uint64_t run = pick(4) == 0 ? 1 + pick(run_count_) : message.run;
      if (pick(8) != 0) request.start = make_start(run, request.attempt, states[pick(5)]);
      request.notifies_all = pick(2) == 0;
    } else if (request.kind == RequestKind::acquire || request.kind == RequestKind::renew) {
      request.reads_starts = request.kind == RequestKind::acquire;
      request.max_starts = pick(3);
      // The model checker has no late runs.
      request.reads_only = request.reads_starts && !basic_ && pick(8) == 0;
      // A renewal that records a start always has a fencing token.
      request.fence = std::max(request.fence, FencingToken(1));
      if (pick(4) != 0) request.start = make_start(message.run, request.attempt, running);
    }
  }

  void execute(const sim::Message& message) {
    const core::Request& r = message.request;
    transcript += fmt::format(
        "kind={} run={} attempt={} fence={} min_fence={} score={} notify={} keep={} "
        "pause={} history={} end={}\n",
        static_cast<int>(r.kind), message.run, r.attempt.get(), r.fence.get(), message.floor,
        r.ticket, r.hand_over, r.keep.ms(), r.checks_pause, message.keeps_history,
        r.end.has_value());
    if (!message.occurrence.empty()) {
      transcript +=
          fmt::format("  id={} limit={} reads_only={} notify_all={} start={}\n",
                      store::encode_occurrence(message.occurrence), r.max_starts, r.reads_only,
                      r.notifies_all, r.start ? store::format_start(*r.start) : "");
    }
    const core::Outcome real = execute_script(message);
    covered.emplace(r.kind, real.reply_code);
    REQUIRE(format_outcome(node_.execute(message)) == format_outcome(real));
    if (basic_) compare_model_checker(message, real);
    if (r.kind == RequestKind::queue) subscribe(message.run);
    if (r.kind == RequestKind::queue && !message.occurrence.empty())
      subscribe_to_occurrence(message.occurrence);
  }

  redis::Reply evaluate(redis::Command command) {
    command[1].insert(0, kVirtualClock);
    return convert(server_.command(command));
  }

  core::Outcome execute_script(const sim::Message& message) {
    store::LeaseParameters identity = identity_;
    identity.run_id = run_id_of(message.run);
    identity.occurrence = message.occurrence;
    identity.token = [&](core::Attempt attempt) {
      return Token(stored_value({message.run, attempt, {}, {}}));
    };
    identity.began_at = [&](core::Attempt) {
      return from_unix_ms(static_cast<std::int64_t>(message.floor));
    };
    const auto history =
        message.keeps_history ? store::HistoryKey::standard : store::HistoryKey::none;
    server_.set("uptime", std::to_string(node_.uptime_seconds()));
    const redis::Reply reply =
        evaluate(store::script_command(identity, {message.request, history}));
    if (message.request.reads_starts) return store::parse_once_reply(reply).outcome;
    return store::parse_reply(message.request.kind, reply).outcome;
  }

  void compare_model_checker(const sim::Message& message, const core::Outcome& real) {
    const auto byte = [](std::uint64_t value) { return static_cast<std::uint8_t>(value); };
    model::Rules rules;
    rules.timed = true;
    rules.lease.timing = world_.plan.timing;
    // The model checker tracks uptime outside serve().
    checker_.until_min_uptime =
        identity_.min_uptime > Duration() && node_.uptime_seconds() < 2 ? 1 : 0;
    model::Message modeled{.kind = static_cast<model::Operation>(message.request.kind),
                           .attempt = byte(message.request.attempt.get()),
                           .fence = byte(message.request.fence.get())};
    const std::uint8_t tag = tag_of(sim::run_name(message.run));
    modeled.occurrence = pack_request(message.request, tag);
    model::serve(checker_, sender_of(message.run, message.floor), modeled, rules);
    REQUIRE(modeled.starts == pack_starts(real.starts.value_or(core::Starts()), tag));
    REQUIRE(static_cast<ReplyCode>(modeled.reply_code) == real.reply_code);
    REQUIRE(modeled.number == real.fence.get());
    if (modeled.fence != 0) REQUIRE((modeled.raised != 0) == real.raised);
    if (real.reply_code == ReplyCode::held)
      REQUIRE(modeled.remaining == real.holder.remaining.ns());
    // compare_state() then checks the simulator's state against the real server.
    const sim::Key* const key = node_.key();
    REQUIRE(checker_.record ==
            pack_starts(node_.record().starts_of(std::to_string(generation_)), 0));
    REQUIRE(checker_.counter == node_.fencing_counter(0));
    REQUIRE((checker_.owner != 0) == (key != nullptr));
    if (key == nullptr) return;
    REQUIRE(checker_.owner == sender_of(key->run).client + 1);
    REQUIRE(checker_.run == sender_of(key->run).run);
    REQUIRE(checker_.attempt == key->attempt.get());
    REQUIRE(checker_.remaining == (key->expires - node_.local()).ns());
  }

  void compare_state() {
    std::string simulated;
    std::string real;
    for (std::uint32_t slot = 0; slot < world_.plan.slots; ++slot) {
      const LockKey& name = identity_.slots[slot];
      if (const sim::Key* const key = node_.key(slot)) {
        const std::string ttl =
            key->expires.is_never() ? "" : std::to_string((key->expires - node_.local()).ms());
        simulated += fmt::format("{} ttl={} ", stored_value(*key), ttl);
      }
      if (const auto value = server_.get(name.get())) {
        real +=
            fmt::format("{} ttl={} ", *value, server_.command({"HGET", "ttl", name.get()}).text);
      }
      simulated += fmt::format("counter={}\n", node_.fencing_counter(slot));
      real += fmt::format("counter={}\n", server_.get(store::fence_key(name)).value_or("0"));
    }
    for (const auto& [score, run] : node_.waiters())
      simulated += fmt::format("{} {} ", run_id_of(run), score);
    const Reply waiters =
        server_.command({"ZRANGE", store::waiters_key(identity_.key), "0", "-1", "WITHSCORES"});
    for (const Reply& element : waiters.elements) real += element.text + " ";
    for (const std::string& notification : notifications_) simulated += "\n" + notification;
    for (const std::string& notification : pubsub_.command("PING", "sync"))
      real += "\n" + notification;
    notifications_.clear();
    REQUIRE(simulated == real);
    if (once_) compare_record();
  }

  std::vector<core::StoredOccurrence> read_occurrences(const std::string& key) {
    const store::OccurrenceRecord record =
        store::parse_record(evaluate(store::record_command(key)), key);
    REQUIRE(!record.error);
    return record.occurrences;
  }

  void compare_record() {
    const sim::OccurrenceRecord& record = node_.record();
    const std::string key = store::occurrence_key(identity_.key);
    const auto real = server_.get(key);
    REQUIRE((record.entries.empty() && record.notices.empty()) == !real);
    if (!real) return;
    const std::vector<core::StoredOccurrence> recent = read_occurrences(key);
    REQUIRE(recent.size() <= record.entries.size());
    std::size_t index = 0;
    for (const auto& [id, starts] : record.entries) {
      // The record has the latest IDs in order. The others are only in their archives.
      const std::vector<core::StoredOccurrence> candidates =
          index < recent.size() ? std::vector{recent[index++]}
                                : read_occurrences(store::archive_key(identity_.key, id));
      const auto stored = std::ranges::find(candidates, id, &core::StoredOccurrence::id);
      REQUIRE(stored != candidates.end());
      REQUIRE(format_starts(starts) == format_starts(stored->starts));
    }
    REQUIRE(server_.command({"HEXISTS", "ttl", key}).integer == 0);
  }

  void advance_clock(std::int64_t ms) {
    transcript += fmt::format("advance {} ms\n", ms);
    const Duration elapsed = Duration::milliseconds(ms);
    REQUIRE(server_.command({"EVAL", kAdvanceClock, "0", std::to_string(ms)}).kind ==
            Reply::Kind::nil);
    world_.schedule.in(elapsed, [] {});
    world_.schedule.run_next(TimePoint::never());
    checker_.remaining =
        static_cast<std::int32_t>(std::max<std::int64_t>(checker_.remaining - elapsed.ns(), 0));
    if (checker_.remaining == 0) checker_.owner = 0;
  }

  /// Resets the uptime and the subscriptions, but keeps the data.
  void restart() {
    transcript += "restart\n";
    node_.crash(sim::Memory::kept);
    node_.start();
    for (std::uint64_t run = 1; run <= run_count_; ++run)
      pubsub_.command("UNSUBSCRIBE", channel(run));
    for (const std::string& name : occurrence_channels_) pubsub_.command("UNSUBSCRIBE", name);
    occurrence_channels_.clear();
  }

  void set_foreign_key() {
    transcript += "set a foreign key\n";
    node_.set_foreign_key(Duration::milliseconds(500));
    server_.set(identity_.slots[0].get(), stored_value(*node_.key()));
    server_.command({"HSET", "ttl", identity_.slots[0].get(), "500"});
  }

  void pause_job() {
    const Duration duration =
        pick(2) == 0 ? Duration::infinite() : Duration::milliseconds(100) * (1 + pick(20));
    transcript += fmt::format("pause for {} ms\n", duration.ms());
    node_.pause_job(duration);
    for (const std::string& key : {store::pause_key(identity_.key), identity_.key.get()})
      evaluate(store::pause_command(
          key, {{{.host = "host", .pid = 1, .since = from_unix(1)}, duration}}));
  }

  void resume_job() {
    transcript += "resume\n";
    node_.resume_job();
    bool was_paused = false;
    for (const std::string& key : {store::pause_key(identity_.key), identity_.key.get()})
      was_paused |=
          evaluate(store::resume_command(key, {}, store::Users::all)).elements.at(0).integer == 1;
    if (was_paused) evaluate(store::notify_command(identity_.key));
  }

  /// Also marks the holder as reported in the history.
  void add_notice() {
    const std::uint64_t run = 1 + pick(run_count_);
    const std::uint64_t holder = 1 + pick(run_count_);
    const std::string id = std::to_string(generation_) + kIdSuffixes[pick(3)];
    transcript += fmt::format("notice run={} holder={} id={}\n", run, holder, id);
    const store::Notice notice{.kind = store::Notice::Kind::held,
                               .cause = pick(2) == 0 ? "skipped" : "other",
                               .subject = id,
                               .host = "host",
                               .time = from_unix(1)};
    const redis::Reply reply =
        evaluate(store::notice_command({.key = identity_.key,
                                        .notice = notice,
                                        .candidate = {from_unix(60), run_id_of(run)},
                                        .occurrence = id,
                                        .blocking_run = run_id_of(holder)}));
    const sim::Notice modelled{sim::run_name(run), notice.cause, id, sim::run_name(holder)};
    REQUIRE(normalize(node_.add_notice(modelled, id)) == store::parse_reporter(reply).value().run);
    node_.history().record_unknown(sim::run_name(holder));
    evaluate(store::record_unknown_commands(identity_.key, run_id_of(holder)).front());
  }

  std::string channel(std::uint64_t run) const {
    return store::notification_channel(identity_.key) + run_id_of(run);
  }

  void subscribe(std::uint64_t run) {
    REQUIRE(pubsub_.command("SUBSCRIBE", channel(run)).empty());
    node_.subscribe(run, [this, run](std::uint32_t turns, std::uint32_t slot) {
      const std::string suffix = world_.plan.slots > 1 ? fmt::format(":{}", slot) : "";
      notifications_.insert(fmt::format("{} {}{}", channel(run), turns, suffix));
      return true;
    });
  }

  /// The real connection receives each message once, so the simulator gets one subscriber per ID.
  void subscribe_to_occurrence(const std::string& id) {
    store::LeaseParameters identity = identity_;
    identity.occurrence = id;
    const std::string name = store::occurrence_channel(identity);
    if (!occurrence_channels_.insert(name).second) return;
    REQUIRE(pubsub_.command("SUBSCRIBE", name).empty());
    const std::uint64_t unused_run = run_count_ + occurrence_channels_.size();
    node_.subscribe_to_occurrence(unused_run, id, [this, name](std::uint32_t turns, std::uint32_t) {
      notifications_.insert(fmt::format("{} {}", name, turns));
      return true;
    });
  }

  void unsubscribe(std::uint64_t run) {
    transcript += fmt::format("unsubscribe run={}\n", run);
    pubsub_.command("UNSUBSCRIBE", channel(run));
    node_.unsubscribe(run);
  }

  RedisServer& server_;
  PubSubClient pubsub_;
  std::mt19937_64 random_;
  /// Use only what the model checker supports: no slots, wait queue, retention or other clients.
  const bool basic_;
  const bool once_;
  /// The prefix of the current IDs. It changes because a finished occurrence stays finished.
  int generation_ = 0;
  const std::uint32_t run_count_;
  sim::World world_;
  sim::Server& node_;
  model::Server checker_;
  store::LeaseParameters identity_;
  std::set<std::string> occurrence_channels_;
  /// Sent by the simulator in the current step. Their order across channels is unspecified.
  std::multiset<std::string> notifications_;
};

TEST_CASE("the server models match the Lua scripts on random request sequences") {
  const char* const single = std::getenv("RR_REDIS_MODEL_SEED");
  const std::uint64_t first = single != nullptr ? std::stoull(single) : 1;
  const std::uint64_t last = single != nullptr ? first : kSequences;
  RedisServer server;
  std::set<std::pair<RequestKind, ReplyCode>> covered;
  for (std::uint64_t seed = first; seed <= last; seed += full_or_quick(1U, 3U)) {
    Sequence sequence(server, seed);
    INFO(sequence.transcript, "RR_REDIS_MODEL_SEED=", seed);
    for (int i = 0; i < kSteps; ++i) sequence.step();
    covered.merge(sequence.covered);
  }
  // Every possible result occurred: 5 for acquire, 3 each for heal, renew and release, 2 for queue.
  if (single == nullptr) CHECK(covered.size() == 16);
}

TEST_CASE("the simulator keeps the same starts and occurrences as the Lua scripts") {
  using enum core::Start::State;
  RedisServer server;
  Sequence sequence(server, kLastPlainSequence + 1);
  sequence.record("0", 1, succeeded);
  for (std::uint64_t run = 2; run < 130; ++run)
    sequence.record("0", run, run % 8 == 0 ? cancelled : failed);
  for (int i = 1; i < 80; ++i) sequence.record(std::to_string(i % 10 == 0 ? 1 : i), 1, succeeded);
}

}  // namespace
}  // namespace redlock::test::redis_model
