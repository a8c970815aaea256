// libFuzzer target for the parsers of external input: URLs, durations, names, tokens, replies,
// schedules and occurrence records. The first byte selects the parser. Built and run by
// scripts/fuzz.
#include <array>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <limits>
#include <string>
#include <string_view>

#include "base/duration.h"
#include "redis/cluster_routing.h"
#include "redis/errors.h"
#include "redis/reply.h"
#include "redis/server_info.h"
#include "redis/url.h"
#include "schedule/canonical_text.h"
#include "schedule/day_fields.h"
#include "schedule/occurrence.h"
#include "schedule/syntax.h"
#include "schedule/time_zone.h"
#include "store/history.h"
#include "store/keys.h"
#include "store/lease_scripts.h"
#include "store/lock_status.h"
#include "store/occurrences.h"
#include "store/pause.h"
#include "store/token.h"

namespace redlock {
namespace {

void require(bool condition) {
  if (!condition) std::abort();
}

bool is_printable(const std::string& text) {
  for (const char c : text) {
    if (static_cast<unsigned char>(c) < 0x20 || c == 0x7F) return false;
  }
  return true;
}

void fuzz_url(std::string_view text) {
  const Result<redis::Url> url = redis::parse_url(text);
  if (!url.ok()) {
    require(is_printable(url.error().message));
    return;
  }
  require(!url.value().endpoints.empty());
  require(is_printable(url.value().display()));
  require(redis::is_same_server(url.value(), url.value()));
  for (const redis::Endpoint& each : url.value().endpoints) {
    require(each.host.empty() != each.socket_path.empty());
    redis::known_addresses(each);
  }
}

/// A password must never appear in a message, regardless of the rest of the URL.
void fuzz_password_redaction(std::string_view text) {
  const std::string secret = "HUNTER2";
  if (text.find(secret) != std::string_view::npos) return;
  const std::size_t middle = text.size() / 2;
  const std::string url = "redis://" + std::string(text.substr(0, middle)) + ":" + secret + "@" +
                          std::string(text.substr(middle));
  const Result<redis::Url> read = redis::parse_url(url);
  const std::string shown = read.ok() ? read.value().display() : read.error().message;
  // The host follows the last @.
  const bool in_host = text.substr(middle).find('@') == std::string_view::npos &&
                       text.substr(0, middle).find_first_of("/?#") == std::string_view::npos;
  if (in_host) require(shown.find(secret) == std::string::npos);
}

void fuzz_duration(std::string_view text) {
  const auto span = parse_duration(std::string(text));
  if (span) require(*span >= Duration());
}

void fuzz_names(std::string_view text) {
  const Result<LockKey> key = store::make_lock_key("lock:", LockName(std::string(text)));
  if (key.ok() && store::fits_cluster(key.value())) {
    require(store::fence_key(key.value()) != store::waiters_key(key.value()));
  }
  for (const auto& holder : {store::parse_holder(text), store::parse_pause(text)}) {
    if (holder) require(is_printable(holder->host + holder->user + holder->note));
  }
}

/// Four bytes select the time and one transition of the zone; the rest is the expression.
void fuzz_schedule(std::string_view text) {
  if (text.size() < 4) return;
  const Result<schedule::ParsedSchedule> parsed = schedule::parse_schedule(text.substr(4));
  if (!parsed) {
    require(is_printable(parsed.error().message));
    return;
  }
  const schedule::Expression& expression = parsed.value().expression;
  const auto number = [&](std::size_t i) {
    return std::int64_t{static_cast<unsigned char>(text[i])} - 128;
  };
  const std::int64_t transition = 1'800'000'000 + number(0) * 1'000'800;
  const std::int64_t now = transition + number(1) * number(1) * number(1);
  const schedule::UtcOffset zone = [&](std::int64_t time) {
    return number(time < transition ? 2 : 3) * 300;
  };
  const auto at = [&](std::int64_t time) {
    return schedule::current_occurrence(expression, zone, time - schedule::kLookAheadSeconds);
  };
  const schedule::Occurrence current = at(now);
  require(current.due <= now && current.next_due > now);
  const schedule::Occurrence last_second = at(current.next_due - 1);
  require(last_second.id == current.id && last_second.next_due == current.next_due);
  require(at(current.next_due).id != current.id);

  const std::string canonical = schedule::canonical_text(expression);
  const Result<schedule::ParsedSchedule> stored = schedule::parse_schedule(canonical);
  require(stored.ok() && canonical.size() <= schedule::kMaxCanonicalTextBytes);
  schedule::Expression copy = stored.value().expression;
  copy.dst_rule = expression.dst_rule;
  require(copy.has_same_times(expression) && schedule::canonical_text(copy) == canonical);
  const schedule::Occurrence same =
      schedule::current_occurrence(copy, zone, now - schedule::kLookAheadSeconds);
  require(same.id == current.id && same.next_due == current.next_due);

  if (const auto found = schedule::find_either_day_time(expression, zone, now))
    require(found->due > current.due && schedule::parse_schedule(found->portable_text).ok());
}

void fuzz_record(std::string_view text) {
  store::parse_marks(text);
  for (const core::Start& start : store::parse_starts(text).value_or(core::Starts()))
    require(is_printable(store::entry_of(start).origin.host));
  const store::StartDetails details = store::parse_details(text);
  const std::string stored = store::format_schedule(details);
  require(is_printable(stored) && store::format_schedule(store::parse_details(stored)) == stored);
}

void fuzz_posix_tz(std::string_view text) {
  if (schedule::is_posix_tz(text)) require(is_printable(std::string(text)));
}

/// Builds an arbitrary reply from the fuzzer's input.
class ReplyBuilder {
 public:
  explicit ReplyBuilder(std::string_view text) : text_(text) {}

  redis::Reply reply(int depth = 0) {
    constexpr std::array kKinds = {
        redis::Reply::Kind::nil,   redis::Reply::Kind::status, redis::Reply::Kind::error,
        redis::Reply::Kind::text,  redis::Reply::Kind::array,  redis::Reply::Kind::integer,
        redis::Reply::Kind::other,
    };
    redis::Reply reply{.kind = kKinds[next_byte() % kKinds.size()]};
    const int number = next_byte() - 128;
    reply.integer = number == 127    ? std::numeric_limits<std::int64_t>::max()
                    : number == -128 ? std::numeric_limits<std::int64_t>::min()
                                     : number;
    const std::size_t size = next_byte() % 64;
    if (reply.kind == redis::Reply::Kind::array && depth < 4) {
      for (std::size_t i = 0; i < size % 8; ++i) reply.elements.push_back(nested_reply(depth));
    } else {
      reply.text = std::string(text_.substr(0, size));
      text_.remove_prefix(reply.text.size());
    }
    return reply;
  }

 private:
  redis::Reply nested_reply(int depth) { return reply(depth + 1); }
  unsigned char next_byte() {
    if (text_.empty()) return 0;
    const auto byte = static_cast<unsigned char>(text_.front());
    text_.remove_prefix(1);
    return byte;
  }

  std::string_view text_;
};

void fuzz_reply(std::string_view text) {
  const redis::Reply reply = ReplyBuilder(text).reply();
  require(is_printable(store::parse_once_reply(reply).outcome.reason));
  for (const auto kind :
       {core::RequestKind::acquire, core::RequestKind::heal, core::RequestKind::renew,
        core::RequestKind::release, core::RequestKind::queue}) {
    const store::ParsedReply verdict = store::parse_reply(kind, reply);
    require(is_printable(verdict.outcome.reason));
    store::confirm_absence(verdict, reply);
    store::explain_no_eval(verdict, reply);
    store::confirm_replication(verdict, 1, reply);
  }
  redis::check_auth_reply(reply);
  redis::check_select_reply(reply);
  redis::check_role_reply(reply);
  store::parse_break_result(reply);
  if (const auto seen = store::parse_lock_status(reply)) require(seen->remaining >= Duration());
  require(is_printable(redis::ServerInfo(reply).field("")));
  const redis::Endpoint from{.host = "h", .port = 1};
  if (const auto redirect = redis::parse_redirect(reply, from)) require(redirect->to.port != 0);
  for (const redis::Endpoint& node : redis::parse_hash_slots(reply, from))
    require(!node.host.empty());
  if (const auto owner = redis::parse_owner(reply, 1, from)) require(!owner->host.empty());
  require(is_printable(redis::classify_unexpected(reply).reason));
}

}  // namespace
}  // namespace redlock

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace redlock;
  if (size == 0) return 0;
  constexpr std::array kTargets = {fuzz_url,   fuzz_password_redaction, fuzz_duration, fuzz_names,
                                   fuzz_reply, fuzz_schedule,           fuzz_posix_tz, fuzz_record};
  const std::string_view text(reinterpret_cast<const char*>(data) + 1, size - 1);
  kTargets.at(data[0] % kTargets.size())(text);
  return 0;
}
