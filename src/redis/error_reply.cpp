#include "redis/error_reply.h"

#include <algorithm>
#include <array>

#include "base/printable.h"

namespace redlock::redis {
namespace {

using core::Answer;
using core::Outcome;

enum class Where {
  start,   ///< the first word of the error, or of what a script's error wraps
  phrase,  ///< anywhere: words without a code, whose surroundings differ between versions
};

struct ErrorRow {
  std::string_view text;
  Where where;
  Answer answer;
  FollowUp follow_up;
  std::string_view remedy;  ///< put behind the server's words
  bool by_acl = false;      ///< the user has no right to do that
  bool transient = false;   ///< as in core::Outcome
};

constexpr ErrorRow transient_row(std::string_view text, Where where = Where::start,
                                 FollowUp follow_up = FollowUp::none,
                                 std::string_view remedy = "") {
  return {.text = text,
          .where = where,
          .answer = Answer::failed,
          .follow_up = follow_up,
          .remedy = remedy,
          .transient = true};
}

constexpr std::string_view kClusterRemedy =
    "it is a node of a Redis Cluster: write redis+cluster://HOST:PORT";
constexpr std::string_view kCrossSlotRemedy =
    "for a Redis Cluster write redis+cluster://HOST:PORT; behind a sharding proxy, put a hash tag "
    "such as {job} into NAME";
constexpr std::string_view kEvalRemedy =
    "the lock needs EVAL; take it out of rename-command, or allow it by ACL: +eval";

constexpr std::string_view kScriptRemedy =
    "a proxy of Tair has read the script: set its parameter script_check_enable to 0";

constexpr std::string_view kDiskRemedy = "its log says why it cannot write to its disk";
constexpr std::string_view kMemoryRemedy = "raise its maxmemory";
constexpr std::string_view kPasswordRemedy =
    "it wants a password: REDLOCK_RUN_PASSWORD, --password-file, or in the URL";
constexpr std::string_view kProtectedRemedy =
    "give the server a password, which all its clients need then: requirepass";

/// The first match wins. An error that matches no row is `failed`: the server's words are shown,
/// and another try does no harm.
constexpr std::array kErrors = {
    transient_row("LOADING"),
    transient_row("BUSY"),
    transient_row("MASTERDOWN"),
    transient_row("CLUSTERDOWN"),
    transient_row("TRYAGAIN"),
    transient_row("NOREPLICAS"),
    ErrorRow{"MISCONF", Where::start, Answer::failed, FollowUp::none, kDiskRemedy},
    ErrorRow{"OOM", Where::start, Answer::failed, FollowUp::none, kMemoryRemedy},
    ErrorRow{"ERR Out of memory", Where::start, Answer::failed, FollowUp::none, kMemoryRemedy},
    ErrorRow{"NOSCRIPT", Where::start, Answer::failed, FollowUp::none, ""},
    transient_row("READONLY", Where::start, FollowUp::reconnect, kReplicaRemedy),
    transient_row("REDIRECT", Where::start, FollowUp::reconnect),
    ErrorRow{"MOVED", Where::start, Answer::misconfigured, FollowUp::none, kClusterRemedy},
    ErrorRow{"ASK", Where::start, Answer::misconfigured, FollowUp::none, kClusterRemedy},
    ErrorRow{"CROSSSLOT", Where::start, Answer::misconfigured, FollowUp::none, kCrossSlotRemedy},
    ErrorRow{"NOAUTH", Where::start, Answer::refused, FollowUp::none, kPasswordRemedy},
    ErrorRow{"WRONGPASS", Where::start, Answer::refused, FollowUp::none, ""},
    ErrorRow{"NOPERM", Where::start, Answer::refused, FollowUp::none, "", true},
    ErrorRow{"DENIED", Where::start, Answer::refused, FollowUp::none, kProtectedRemedy},
    transient_row("ERR max number of clients"),
    // Before AUTH a server reads at most ten words; at a longer command it hangs up.
    ErrorRow{"unauthenticated multibulk length", Where::phrase, Answer::refused, FollowUp::none,
             kPasswordRemedy},
    ErrorRow{"unauthenticated bulk length", Where::phrase, Answer::refused, FollowUp::none,
             kPasswordRemedy},
    transient_row("while the cluster is down", Where::phrase),
    // The server refused UNSUBSCRIBE, so this connection takes no other command any more.
    ErrorRow{"ERR Can't execute", Where::start, Answer::failed, FollowUp::reconnect, ""},
    ErrorRow{"ERR invalid password", Where::start, Answer::refused, FollowUp::none, ""},
    ErrorRow{"ERR operation not permitted", Where::start, Answer::refused, FollowUp::none, ""},
    ErrorRow{"ERR unknown command", Where::start, Answer::refused, FollowUp::explain_no_eval,
             kEvalRemedy},
    ErrorRow{"The user executing the script can't", Where::phrase, Answer::refused, FollowUp::none,
             "", true},
    ErrorRow{"can't run this command", Where::phrase, Answer::refused, FollowUp::none, "", true},
    ErrorRow{"ACL failure in script", Where::phrase, Answer::refused, FollowUp::none, "", true},
    ErrorRow{"bad lua script", Where::phrase, Answer::refused, FollowUp::ask_simpler,
             kScriptRemedy},
    ErrorRow{"Unknown command called from", Where::phrase, Answer::refused, FollowUp::none, ""},
    ErrorRow{"Unknown Redis command called from", Where::phrase, Answer::refused, FollowUp::none,
             ""},
};

bool is_word_character(char c) {
  return (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '_';
}

/// Whether `text` stands in `error` at `position` and is not the beginning of a longer word.
bool stands_at(std::string_view error, std::size_t position, std::string_view text) {
  if (error.substr(position, text.size()) != text) return false;
  const std::size_t end = position + text.size();
  return end == error.size() || !is_word_character(error[end]);
}

/// Redis up to 6.2 wraps what a command in a script said: "@user_script: 7: -OOM command not
/// allowed" or "ERR Error running script (call to ...): @user_script:7: ...". Only such errors are
/// searched for a code word beyond their beginning: others quote what the client sent.
bool wraps_another(std::string_view error) {
  return error.starts_with("@user_script") || error.starts_with("ERR @user_script") ||
         error.starts_with("ERR Error running script") || error.starts_with("Error running script");
}

bool matches(const ErrorRow& row, std::string_view error) {
  if (row.where == Where::phrase) {
    // An error about an unknown command quotes its arguments, which may contain any phrase.
    return !error.starts_with("ERR unknown command") && error.find(row.text) != std::string::npos;
  }
  if (stands_at(error, 0, row.text)) return true;
  // Some services put ERR before the code.
  if (error.starts_with("ERR ") && stands_at(error, 4, row.text)) return true;
  if (!wraps_another(error)) return false;
  for (std::size_t i = error.find(row.text); i != std::string_view::npos;
       i = error.find(row.text, i + 1)) {
    if (!is_word_character(error[i - 1]) && stands_at(error, i, row.text)) return true;
  }
  return false;
}

/// The row for `error`; null if it is none of those.
const ErrorRow* find_row(std::string_view error) {
  const auto* row = std::find_if(kErrors.begin(), kErrors.end(),
                                 [error](const ErrorRow& each) { return matches(each, error); });
  return row == kErrors.end() ? nullptr : row;
}

}  // namespace

Outcome with_reason(Answer answer, std::string reason) {
  Outcome outcome;
  outcome.answer = answer;
  outcome.reason = std::move(reason);
  return outcome;
}

std::string server_words(std::string_view error) {
  constexpr std::string_view kScript = "@user_script";
  const std::size_t script = error.rfind(kScript);
  if (wraps_another(error) && script != std::string_view::npos) {
    error.remove_prefix(script + kScript.size());
    error.remove_prefix(std::min(error.find_first_not_of(": 0123456789-"), error.size()));
  }
  // Redis 8: "ERR ACL failure in script: No permissions to run the 'get' command script: ...".
  constexpr std::string_view kAclFailure = "ACL failure in script: ";
  const std::size_t acl = error.find(kAclFailure);
  if (acl != std::string_view::npos) error.remove_prefix(acl + kAclFailure.size());
  for (const std::string_view tail : {", with args", " script: "}) {
    error = error.substr(0, error.find(tail));
  }
  return printable(error);
}

Judgement judge_error(std::string_view error) {
  std::string words = error.empty() ? "an error without a reason" : server_words(error);
  const ErrorRow* const row = find_row(error);
  if (row == nullptr) return {with_reason(Answer::failed, std::move(words)), FollowUp::none};
  if (!row->remedy.empty()) words += " (" + std::string(row->remedy) + ")";
  Outcome outcome = with_reason(row->answer, std::move(words));
  outcome.transient = row->transient;
  return {std::move(outcome), row->follow_up};
}

bool is_server_state(std::string_view error) {
  const ErrorRow* const row = find_row(error);
  return row != nullptr && row->answer == Answer::failed;
}

bool is_denied_by_acl(std::string_view error) {
  const ErrorRow* const row = find_row(error);
  return row != nullptr && row->by_acl;
}

bool requires_login(std::string_view error) {
  const ErrorRow* const row = find_row(error);
  return row != nullptr && (row->text == "NOAUTH" || row->text == "WRONGPASS");
}

bool is_cross_slot(std::string_view error) {
  const ErrorRow* const row = find_row(error);
  return row != nullptr && row->text == "CROSSSLOT";
}

bool is_denied_a_key(std::string_view error) {
  return error.starts_with("NOPERM") && error.find(" key") != std::string_view::npos;
}

}  // namespace redlock::redis
