// Fuzzes the parsers of URLs, durations, schedules, time zones and replies.
#include <array>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <string>
#include <string_view>

#include "base/duration.h"
#include "base/wall_time.h"
#include "fuzz/fuzz.h"
#include "redis/cluster_routing.h"
#include "redis/errors.h"
#include "redis/reply.h"
#include "redis/server_info.h"
#include "redis/url.h"
#include "schedule/canonical_text.h"
#include "schedule/day_fields.h"
#include "schedule/occurrence.h"
#include "schedule/posix_tz.h"
#include "schedule/syntax.h"
#include "schedule/utc_offset.h"
#include "store/lease_replies.h"
#include "store/lease_scripts.h"
#include "store/lock_status.h"

namespace redlock::fuzz {
namespace {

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

}  // namespace

void fuzz_url(std::string_view text) {
  const Result<redis::Url> url = redis::parse_url(text);
  if (!url.has_value()) {
    RR_ASSERT(is_printable(url.error().message));
    return;
  }
  RR_ASSERT(!url.value().endpoints.empty());
  RR_ASSERT(is_printable(url.value().display()));
  RR_ASSERT(redis::is_same_server(url.value(), url.value()));
  for (const redis::Endpoint& each : url.value().endpoints) {
    RR_ASSERT(each.host.empty() != each.socket_path.empty());
    redis::known_addresses(each);
  }
}

/// A password must never appear in a message, regardless of the rest of the URL.
void fuzz_password_redaction(std::string_view text) {
  const std::string secret = "HUNTER2";
  if (text.contains(secret)) return;
  const std::size_t middle = text.size() / 2;
  const std::string url = "redis://" + std::string(text.substr(0, middle)) + ":" + secret + "@" +
                          std::string(text.substr(middle));
  const Result<redis::Url> read = redis::parse_url(url);
  const std::string shown = read.has_value() ? read.value().display() : read.error().message;
  // The host follows the last @.
  const bool in_host = text.substr(middle).find('@') == std::string_view::npos &&
                       text.substr(0, middle).find_first_of("/?#") == std::string_view::npos;
  if (in_host) RR_ASSERT(!shown.contains(secret));
}

void fuzz_duration(std::string_view text) {
  const auto span = parse_duration(std::string(text));
  if (span) RR_ASSERT(*span >= Duration());
}

/// Four bytes select the time and one transition of the zone; the rest is the expression.
void fuzz_schedule(std::string_view text) {
  if (text.size() < 4) return;
  const Result<schedule::ParsedSchedule> parsed = schedule::parse_schedule(text.substr(4));
  if (!parsed) {
    RR_ASSERT(is_printable(parsed.error().message));
    return;
  }
  const schedule::Expression& expression = parsed.value().expression;
  const auto number = [&](std::size_t i) {
    return std::int64_t{static_cast<unsigned char>(text[i])} - 128;
  };
  const WallTime transition = from_unix(1'800'000'000 + number(0) * 1'000'800);
  const WallTime now = transition + Seconds(number(1) * number(1) * number(1));
  const schedule::UtcOffset zone = [&](WallTime time) {
    return Seconds(number(time < transition ? 2 : 3) * 300);
  };
  const auto at = [&](WallTime time) {
    return schedule::current_occurrence(expression, zone, time - schedule::kLookAhead);
  };
  const schedule::Occurrence current = at(now);
  RR_ASSERT(current.due <= now && current.next_due > now);
  const schedule::Occurrence last_second = at(current.next_due - Seconds(1));
  RR_ASSERT(last_second.id == current.id && last_second.next_due == current.next_due);
  RR_ASSERT(at(current.next_due).id != current.id);

  const std::string canonical = schedule::canonical_text(expression);
  const Result<schedule::ParsedSchedule> stored = schedule::parse_schedule(canonical);
  RR_ASSERT(stored.has_value() && canonical.size() <= schedule::kMaxCanonicalTextBytes);
  schedule::Expression copy = stored.value().expression;
  copy.dst_rule = expression.dst_rule;
  RR_ASSERT(copy.has_same_times(expression) && schedule::canonical_text(copy) == canonical);
  const schedule::Occurrence same =
      schedule::current_occurrence(copy, zone, now - schedule::kLookAhead);
  RR_ASSERT(same.id == current.id && same.next_due == current.next_due);

  if (const auto found = schedule::find_either_day_time(expression, zone, now))
    RR_ASSERT(found->due > current.due &&
              schedule::parse_schedule(found->portable_text).has_value());
}

void fuzz_posix_tz(std::string_view text) {
  if (schedule::is_posix_tz(text)) RR_ASSERT(is_printable(text));
}

void fuzz_reply(std::string_view text) {
  const redis::Reply reply = ReplyBuilder(text).reply();
  RR_ASSERT(is_printable(store::parse_once_reply(reply).outcome.reason));
  for (const auto kind :
       {core::RequestKind::acquire, core::RequestKind::heal, core::RequestKind::renew,
        core::RequestKind::release, core::RequestKind::queue}) {
    const store::ParsedReply verdict = store::parse_reply(kind, reply);
    RR_ASSERT(is_printable(verdict.outcome.reason));
    store::confirm_absence(verdict, reply);
    store::explain_no_eval(verdict, reply);
    store::confirm_replication(verdict, 1, reply);
  }
  redis::check_auth_reply(reply);
  redis::check_select_reply(reply);
  redis::check_role_reply(reply);
  store::code_of(reply);
  if (const auto seen = store::parse_lock_status(reply)) RR_ASSERT(seen->remaining >= Duration());
  RR_ASSERT(is_printable(redis::ServerInfo(reply).field("")));
  const redis::Endpoint from{.host = "h", .port = 1};
  if (const auto redirect = redis::parse_redirect(reply, from)) RR_ASSERT(redirect->to.port != 0);
  for (const redis::Endpoint& node : redis::parse_hash_slots(reply, from))
    RR_ASSERT(!node.host.empty());
  if (const auto owner = redis::parse_owner(reply, 1, from)) RR_ASSERT(!owner->host.empty());
  RR_ASSERT(is_printable(redis::classify_unexpected(reply).reason));
}

}  // namespace redlock::fuzz
