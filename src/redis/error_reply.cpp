#include "redis/error_reply.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <cstdlib>

#include "base/printable.h"
#include "base/text.h"

namespace redlock::redis {
namespace {

using core::Outcome;
using core::ReplyCode;

enum class Match {
  start,   ///< at the start of the error, or of the error that a script error wraps
  phrase,  ///< anywhere: for errors without a code, whose context differs between versions
};

struct ErrorRow {
  std::string_view text;
  Match match;
  ReplyCode reply_code;
  FollowUp follow_up;
  std::string_view remedy;  ///< appended to the error text
  bool by_acl = false;      ///< caused by a missing ACL permission
  bool transient = false;   ///< as in core::Outcome
};

constexpr ErrorRow transient_row(std::string_view text, Match match = Match::start,
                                 FollowUp follow_up = FollowUp::none,
                                 std::string_view remedy = "") {
  return {.text = text,
          .match = match,
          .reply_code = ReplyCode::failed,
          .follow_up = follow_up,
          .remedy = remedy,
          .transient = true};
}

constexpr std::string_view kClusterRemedy =
    "the server is a Redis Cluster node; use redis+cluster://HOST:PORT";
constexpr std::string_view kCrossSlotRemedy =
    "for a Redis Cluster use redis+cluster://HOST:PORT; behind a sharding proxy, put a hash tag "
    "such as {job} into NAME";
constexpr std::string_view kEvalRemedy =
    "locking requires EVAL; remove it from rename-command, or allow it in the ACL with +eval";
constexpr std::string_view kScriptRemedy =
    "a Tair proxy rejected the script; set its parameter script_check_enable to 0";
constexpr std::string_view kDiskRemedy = "the server cannot write to disk; see its log";
constexpr std::string_view kMemoryRemedy = "increase the server's maxmemory";
constexpr std::string_view kPasswordRemedy =
    "the server requires a password; use REDLOCK_RUN_PASSWORD, --password-file or the URL";
constexpr std::string_view kNestedPasswordRemedy =
    "the server requires a password, but the outer redlock-run removed any in REDLOCK_RUN_REDIS or "
    "REDLOCK_RUN_PASSWORD; use REDLOCK_RUN_PASSWORD_FILE or REDISCLI_AUTH";
constexpr std::string_view kProtectedRemedy =
    "set requirepass on the server; all of its clients will then need the password";

/// The first match wins. Any other error is `failed`: its text is reported and a retry is safe.
constexpr std::array kErrors = {
    transient_row("LOADING"),
    transient_row("BUSY"),
    transient_row("MASTERDOWN"),
    transient_row("CLUSTERDOWN"),
    transient_row("TRYAGAIN"),
    transient_row("NOREPLICAS"),
    ErrorRow{"MISCONF", Match::start, ReplyCode::failed, FollowUp::none, kDiskRemedy},
    ErrorRow{"OOM", Match::start, ReplyCode::failed, FollowUp::none, kMemoryRemedy},
    ErrorRow{"ERR Out of memory", Match::start, ReplyCode::failed, FollowUp::none, kMemoryRemedy},
    ErrorRow{"NOSCRIPT", Match::start, ReplyCode::failed, FollowUp::none, ""},
    transient_row("READONLY", Match::start, FollowUp::reconnect, kReplicaRemedy),
    transient_row("REDIRECT", Match::start, FollowUp::reconnect),
    ErrorRow{"MOVED", Match::start, ReplyCode::misconfigured, FollowUp::none, kClusterRemedy},
    ErrorRow{"ASK", Match::start, ReplyCode::misconfigured, FollowUp::none, kClusterRemedy},
    ErrorRow{"CROSSSLOT", Match::start, ReplyCode::misconfigured, FollowUp::none, kCrossSlotRemedy},
    ErrorRow{"NOAUTH", Match::start, ReplyCode::refused, FollowUp::none, kPasswordRemedy},
    ErrorRow{"WRONGPASS", Match::start, ReplyCode::refused, FollowUp::none, ""},
    ErrorRow{"NOPERM", Match::start, ReplyCode::refused, FollowUp::none, "", true},
    ErrorRow{"DENIED", Match::start, ReplyCode::refused, FollowUp::none, kProtectedRemedy},
    transient_row("ERR max number of clients"),
    // Before AUTH, a server closes the connection on a command with more than ten arguments.
    ErrorRow{"unauthenticated multibulk length", Match::phrase, ReplyCode::refused, FollowUp::none,
             kPasswordRemedy},
    ErrorRow{"unauthenticated bulk length", Match::phrase, ReplyCode::refused, FollowUp::none,
             kPasswordRemedy},
    transient_row("while the cluster is down", Match::phrase),
    // The server rejected UNSUBSCRIBE, so the connection is stuck in subscriber mode.
    ErrorRow{"ERR Can't execute", Match::start, ReplyCode::failed, FollowUp::reconnect, ""},
    ErrorRow{"ERR invalid password", Match::start, ReplyCode::refused, FollowUp::none, ""},
    ErrorRow{"ERR operation not permitted", Match::start, ReplyCode::refused, FollowUp::none, ""},
    ErrorRow{"ERR unknown command", Match::start, ReplyCode::refused, FollowUp::explain_no_eval,
             kEvalRemedy},
    ErrorRow{"The user executing the script can't", Match::phrase, ReplyCode::refused,
             FollowUp::none, "", true},
    ErrorRow{"can't run this command", Match::phrase, ReplyCode::refused, FollowUp::none, "", true},
    ErrorRow{"ACL failure in script", Match::phrase, ReplyCode::refused, FollowUp::none, "", true},
    ErrorRow{"bad lua script", Match::phrase, ReplyCode::refused, FollowUp::simplify_script,
             kScriptRemedy},
    ErrorRow{"Unknown command called from", Match::phrase, ReplyCode::refused, FollowUp::none, ""},
    ErrorRow{"Unknown Redis command called from", Match::phrase, ReplyCode::refused, FollowUp::none,
             ""},
};

bool is_word_character(char c) {
  return (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '_';
}

/// Whether `text` occurs in `error` at `position` and ends at a word boundary.
bool matches_at(std::string_view error, std::size_t position, std::string_view text) {
  if (error.substr(position, text.size()) != text) return false;
  const std::size_t end = position + text.size();
  return end == error.size() || !is_word_character(error[end]);
}

/// Redis up to 6.2 wraps the error of a command in a script: "@user_script: 7: -OOM command not
/// allowed" or "ERR Error running script (call to ...): @user_script:7: ...". Only these errors are
/// searched for an embedded error code, because others may quote the client's input.
bool is_script_error(std::string_view error) {
  return error.starts_with("@user_script") || error.starts_with("ERR @user_script") ||
         error.starts_with("ERR Error running script") || error.starts_with("Error running script");
}

bool matches(const ErrorRow& row, std::string_view error) {
  if (row.match == Match::phrase) {
    // An error about an unknown command quotes its arguments, which may contain any phrase.
    return !error.starts_with("ERR unknown command") && error.find(row.text) != std::string::npos;
  }
  if (matches_at(error, 0, row.text)) return true;
  // Some services put ERR before the code.
  if (error.starts_with("ERR ") && matches_at(error, 4, row.text)) return true;
  if (!is_script_error(error)) return false;
  for (std::size_t i = error.find(row.text); i != std::string_view::npos;
       i = error.find(row.text, i + 1)) {
    if (!is_word_character(error[i - 1]) && matches_at(error, i, row.text)) return true;
  }
  return false;
}

/// Null if no row matches.
const ErrorRow* find_row(std::string_view error) {
  const auto* row = std::find_if(kErrors.begin(), kErrors.end(),
                                 [error](const ErrorRow& each) { return matches(each, error); });
  return row == kErrors.end() ? nullptr : row;
}

/// Whether this process belongs to the job of another run.
bool is_nested_run() {
  return std::getenv("REDLOCK_TOKEN") != nullptr;
}

}  // namespace

Outcome with_reason(ReplyCode reply_code, std::string reason) {
  Outcome outcome;
  outcome.reply_code = reply_code;
  outcome.reason = std::move(reason);
  return outcome;
}

std::string server_error_text(std::string_view error) {
  constexpr std::string_view kScript = "@user_script";
  const std::size_t script = error.rfind(kScript);
  if (is_script_error(error) && script != std::string_view::npos) {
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

ParsedReply classify_error(std::string_view error) {
  std::string reason = error.empty() ? "empty error reply" : server_error_text(error);
  const ErrorRow* const row = find_row(error);
  if (row == nullptr) return {with_reason(ReplyCode::failed, std::move(reason)), FollowUp::none};
  const std::string_view remedy =
      row->remedy == kPasswordRemedy && is_nested_run() ? kNestedPasswordRemedy : row->remedy;
  if (!remedy.empty()) reason += " (" + std::string(remedy) + ")";
  Outcome outcome = with_reason(row->reply_code, std::move(reason));
  outcome.transient = row->transient;
  return {std::move(outcome), row->follow_up};
}

bool is_command_unavailable(std::string_view error) {
  if (is_server_state(error)) return false;
  if (classify_error(error).outcome.reply_code == core::ReplyCode::refused) return true;
  // Proxies and managed services have no error code for this.
  constexpr std::string_view kPhrases[] = {"unknown command",
                                           "unknown subcommand",
                                           "unsupported",
                                           "not support",
                                           "not implemented",
                                           "not allowed",
                                           "command is not available",
                                           "disabled",
                                           "restricted",
                                           "invalid request"};
  const std::string text = ascii_lower(error);
  return std::ranges::any_of(kPhrases, [&text](std::string_view phrase) {
    return text.find(phrase) != std::string::npos;
  });
}

std::string_view rejected_password_hint(std::string_view password) {
  if (password.empty()) {
    return is_nested_run()
               ? kNestedPasswordRemedy
               : "the URL has a user but no password; for only a password, use :PASSWORD@";
  }
  const auto is_space = [](char c) { return std::isspace(static_cast<unsigned char>(c)) != 0; };
  if (is_space(password.back()) || password.ends_with("\u00A0"))
    return "the password ends with white space";
  if (is_space(password.front()) || password.starts_with("\u00A0"))
    return "the password begins with white space";
  if (password.starts_with("\uFEFF")) return "the password begins with a byte order mark";
  const char first = password.front();
  if ((first == '"' || first == '\'') && password.back() == first)
    return "the password is enclosed in quotes, which are sent as part of it";
  return {};
}

bool is_server_state(std::string_view error) {
  const ErrorRow* const row = find_row(error);
  return row != nullptr && row->reply_code == ReplyCode::failed;
}

bool is_denied_by_acl(std::string_view error) {
  const ErrorRow* const row = find_row(error);
  return row != nullptr && row->by_acl;
}

bool requires_authentication(std::string_view error) {
  const ErrorRow* const row = find_row(error);
  return row != nullptr && (row->text == "NOAUTH" || row->text == "WRONGPASS");
}

bool is_cross_slot(std::string_view error) {
  const ErrorRow* const row = find_row(error);
  return row != nullptr && row->text == "CROSSSLOT";
}

bool is_key_denied(std::string_view error) {
  return error.starts_with("NOPERM") && error.find(" key") != std::string_view::npos;
}

}  // namespace redlock::redis
