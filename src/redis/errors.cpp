#include "redis/errors.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <initializer_list>
#include <utility>

#include "base/printable.h"
#include "base/secrets.h"
#include "base/text.h"

namespace redlock::redis {
namespace {

using Cause = Failure::Cause;
using Kind = Failure::Kind;

enum class Match {
  start,   ///< at the start of the error, or of the error that a script error wraps
  phrase,  ///< anywhere: for errors without a code, whose context differs between versions
};

struct ErrorRow {
  std::string_view text;
  Match match;
  Kind kind;
  Cause cause = Cause::other;
  std::string_view remedy = {};  ///< appended to the error text
  bool transient = false;
};

constexpr ErrorRow transient_row(std::string_view text, Match match = Match::start,
                                 Cause cause = Cause::other, std::string_view remedy = "") {
  return {.text = text,
          .match = match,
          .kind = Kind::failed,
          .cause = cause,
          .remedy = remedy,
          .transient = true};
}

constexpr std::string_view kCrossSlotRemedy =
    "for a Redis Cluster use redis+cluster://HOST:PORT (rediss+cluster with TLS); behind a "
    "sharding proxy, put a hash tag such as {job} into NAME";
constexpr std::string_view kEvalRemedy =
    "locking requires EVAL; remove it from rename-command, or allow it in the ACL with +eval";
constexpr std::string_view kDisabledRemedy =
    "the server lacks a command that locking requires; remove it from rename-command";
constexpr std::string_view kScriptRemedy =
    "a Tair proxy rejected the script; set its parameter script_check_enable to 0";
constexpr std::string_view kDiskRemedy = "the server cannot write to disk; see its log";
constexpr std::string_view kMemoryRemedy = "increase the server's maxmemory";
constexpr std::string_view kPasswordRemedy =
    "the server requires a password; use --password-file, or a URL in the configuration file";
constexpr std::string_view kNestedPasswordRemedy =
    "the server requires a password, but the outer redlock-run removed any in REDLOCK_RUN_REDIS or "
    "REDLOCK_RUN_PASSWORD; put the password in a file and set REDLOCK_RUN_PASSWORD_FILE to its "
    "path, or search redlock-run-troubleshooting(7) for NOAUTH";
constexpr std::string_view kProtectedRemedy =
    "set requirepass on the server, as in \"Changing a server\" in redlock-run-servers(7); all of "
    "its clients will then need the password";

/// Ends the reason for an error of WAIT, which follows a write.
constexpr const char* kWaitSuffix = " (for WAIT)";

/// Classifies error replies by the first matching row. Any other is `failed`, and safe to retry.
constexpr std::array kErrors = {
    transient_row("LOADING"),
    transient_row("BUSY"),
    transient_row("MASTERDOWN"),
    transient_row("CLUSTERDOWN"),
    transient_row("TRYAGAIN"),
    transient_row("NOREPLICAS"),
    ErrorRow{"MISCONF", Match::start, Kind::failed, Cause::other, kDiskRemedy},
    ErrorRow{"OOM", Match::start, Kind::failed, Cause::other, kMemoryRemedy},
    ErrorRow{"ERR Out of memory", Match::start, Kind::failed, Cause::other, kMemoryRemedy},
    ErrorRow{"NOSCRIPT", Match::start, Kind::failed},
    transient_row("READONLY", Match::start, Cause::stale_connection, kReplicaRemedy),
    transient_row("REDIRECT", Match::start, Cause::stale_connection),
    ErrorRow{"MOVED", Match::start, Kind::misconfigured, Cause::other, kClusterRemedy},
    ErrorRow{"ASK", Match::start, Kind::misconfigured, Cause::other, kClusterRemedy},
    ErrorRow{"CROSSSLOT", Match::start, Kind::misconfigured, Cause::cross_slot, kCrossSlotRemedy},
    ErrorRow{"NOAUTH", Match::start, Kind::refused, Cause::unauthenticated, kPasswordRemedy},
    ErrorRow{"WRONGPASS", Match::start, Kind::refused, Cause::unauthenticated},
    ErrorRow{"NOPERM", Match::start, Kind::refused, Cause::denied_by_acl},
    ErrorRow{"DENIED", Match::start, Kind::refused, Cause::closing, kProtectedRemedy},
    transient_row("ERR max number of clients", Match::start, Cause::closing),
    // Envoy's reply to AUTH if it cannot reach the service that verifies the credentials.
    transient_row("ERR external authentication failed"),
    // Before AUTH, a server closes the connection on a command with more than ten arguments.
    ErrorRow{"unauthenticated multibulk length", Match::phrase, Kind::refused, Cause::closing,
             kPasswordRemedy},
    ErrorRow{"unauthenticated bulk length", Match::phrase, Kind::refused, Cause::closing,
             kPasswordRemedy},
    transient_row("while the cluster is down", Match::phrase),
    // "Can't execute" means that UNSUBSCRIBE was rejected and the connection is still subscribed.
    ErrorRow{"ERR Can't execute", Match::start, Kind::failed, Cause::stale_connection},
    ErrorRow{"ERR invalid password", Match::start, Kind::refused},
    ErrorRow{"ERR operation not permitted", Match::start, Kind::refused},
    ErrorRow{"ERR unknown command", Match::start, Kind::refused, Cause::unknown_command,
             kEvalRemedy},
    ErrorRow{"The user executing the script can't", Match::phrase, Kind::refused,
             Cause::denied_by_acl},
    ErrorRow{"can't run this command", Match::phrase, Kind::refused, Cause::denied_by_acl},
    ErrorRow{"ACL failure in script", Match::phrase, Kind::refused, Cause::denied_by_acl},
    ErrorRow{"bad lua script", Match::phrase, Kind::refused, Cause::script_rejected, kScriptRemedy},
    ErrorRow{"Unknown command called from", Match::phrase, Kind::refused, Cause::unknown_in_script,
             kDisabledRemedy},
    ErrorRow{"Unknown Redis command called from", Match::phrase, Kind::refused,
             Cause::unknown_in_script, kDisabledRemedy},
};

bool is_word_character(char c) {
  return is_letter(c) || is_digit(c) || c == '_';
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
    return !error.starts_with("ERR unknown command") && error.contains(row.text);
  }

  if (matches_at(error, 0, row.text)) return true;
  // Also match the code after "ERR ", which some services put before it.
  if (error.starts_with("ERR ") && matches_at(error, 4, row.text)) return true;
  if (!is_script_error(error)) return false;

  for (std::size_t i = error.find(row.text); i != std::string_view::npos;
       i = error.find(row.text, i + 1)) {
    if (!is_word_character(error[i - 1]) && matches_at(error, i, row.text)) return true;
  }
  return false;
}

/// Removes the leading '-' of the protocol, which Dragonfly leaves on errors raised in a script.
std::string_view without_dash(std::string_view error) {
  return error.substr(error.starts_with('-') ? 1 : 0);
}

const ErrorRow* find_row(std::string_view error) {
  error = without_dash(error);
  const auto* row =
      std::ranges::find_if(kErrors, [error](const ErrorRow& each) { return matches(each, error); });
  return row == kErrors.end() ? nullptr : row;
}

Cause cause_of(std::string_view error) {
  const ErrorRow* const row = find_row(error);
  return row == nullptr ? Cause::other : row->cause;
}

/// Whether the error is known to describe the state of the server, such as LOADING or OOM.
bool is_server_state(std::string_view error) {
  const ErrorRow* const row = find_row(error);
  return row != nullptr && row->kind == Kind::failed;
}

/// Whether `error` has one of `phrases`, which are in lower case. Proxies and managed services have
/// no error codes for some conditions.
bool has_any_phrase(std::string_view error, std::initializer_list<std::string_view> phrases) {
  const std::string text = ascii_lower(error);
  return std::ranges::any_of(phrases,
                             [&text](std::string_view phrase) { return text.contains(phrase); });
}

/// Whether an error from AUTH is known to reject the credentials, or their form.
bool rejects_credentials(std::string_view error) {
  return is_command_unavailable(error) ||
         has_any_phrase(
             error, {"invalid password", "invalid user", "invalid credentials", "wrong password",
                     "authentication failed", "auth failed", "no password", "without any password",
                     "no username", "wrong number of arguments", "syntax error"});
}

/// The failure for an error of the connection or the server; nullopt for one of the command.
std::optional<Failure> general_failure(const Reply& reply) {
  if (reply.kind != Reply::Kind::error) return std::nullopt;

  Failure failure = classify_unexpected(reply);
  if (rejects_connection(reply.text)) return failure;
  const bool command_specific = failure.kind == Kind::refused || reply.text.starts_with("ERR ");
  return command_specific ? std::nullopt : std::optional(std::move(failure));
}

}  // namespace

Failure failed(std::string reason) {
  return {Kind::failed, std::move(reason)};
}

Failure invalid_key(std::string reason) {
  return {.kind = Kind::failed, .reason = std::move(reason), .cause = Cause::invalid_key};
}

Failure missing_slots(std::string reason) {
  return {.kind = Kind::failed, .reason = std::move(reason), .cause = Cause::missing_slots};
}

Failure misconfigured(std::string reason) {
  return {Kind::misconfigured, std::move(reason)};
}

Failure unexpected_reply() {
  return misconfigured("unexpected reply for a Redis server; check host and port");
}

std::string server_error_text(std::string_view error) {
  constexpr std::string_view kScript = "@user_script";
  const std::size_t script = error.rfind(kScript);
  if (is_script_error(error) && script != std::string_view::npos) {
    error.remove_prefix(script + kScript.size());
    error.remove_prefix(std::min(error.find_first_not_of(": 0123456789-"), error.size()));
  }

  // Remove the prefix of Redis 8 in "ERR ACL failure in script: No permissions to run ...".
  constexpr std::string_view kAclFailure = "ACL failure in script: ";
  const std::size_t acl = error.find(kAclFailure);
  if (acl != std::string_view::npos) error.remove_prefix(acl + kAclFailure.size());

  // The explanation of protected mode has about 1,000 characters, so it would be cut off.
  for (const std::string_view tail : {", with args", " script: ", " because protected mode"}) {
    error = error.substr(0, error.find(tail));
  }
  return printable(without_dash(error));
}

Failure classify_error(std::string_view error, bool password_withheld) {
  std::string reason = error.empty() ? "empty error reply" : server_error_text(error);
  const ErrorRow* const row = find_row(error);
  if (row == nullptr) return failed(std::move(reason));

  std::string_view remedy = row->remedy;
  if (remedy == kPasswordRemedy && password_withheld) remedy = kNestedPasswordRemedy;
  if (remedy == kEvalRemedy && !has_any_phrase(reason, {"eval"})) remedy = {};
  if (!remedy.empty()) reason += " (" + std::string(remedy) + ")";
  return {row->kind, std::move(reason), row->transient, row->cause};
}

bool is_command_unavailable(std::string_view error) {
  if (is_server_state(error)) return false;
  if (classify_error(error).kind == Kind::refused) return true;
  return has_any_phrase(
      error,
      {"unknown command", "unknown subcommand", "unsupported", "not support", "not implemented",
       "not allowed", "command is not available", "disabled", "restricted", "invalid request"});
}

std::string_view rejected_password_hint(std::string_view password, bool withheld) {
  if (password.empty()) {
    return withheld ? kNestedPasswordRemedy
                    : "the URL has a user but no password; for only a password, use :PASSWORD@";
  }

  // UTF-16 usually has a byte order mark, and it has a zero byte for each ASCII character.
  if (password.starts_with("\xFF\xFE") || password.starts_with("\xFE\xFF") ||
      password.contains('\0'))
    return "the password seems to be in UTF-16; convert it to UTF-8 without a byte order mark";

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

bool is_denied_by_acl(std::string_view error) {
  return cause_of(error) == Cause::denied_by_acl;
}

bool requires_authentication(std::string_view error) {
  return cause_of(error) == Cause::unauthenticated;
}

bool rejects_connection(std::string_view error) {
  return requires_authentication(error) || cause_of(error) == Cause::closing;
}

bool precedes_writes(std::string_view reason) {
  if (reason.ends_with(kWaitSuffix)) return false;

  // Redis raises these before a script starts, or at its first write.
  static constexpr WordList kCodes = {"LOADING",  "BUSY",       "MASTERDOWN", "CLUSTERDOWN",
                                      "TRYAGAIN", "NOREPLICAS", "MISCONF",    "OOM",
                                      "READONLY", "REDIRECT"};
  const ErrorRow* const row = find_row(reason);
  return rejects_connection(reason) || (row != nullptr && is_one_of(row->text, kCodes));
}

bool is_cross_slot(std::string_view error) {
  return cause_of(error) == Cause::cross_slot;
}

bool is_wrong_type(std::string_view error) {
  return error.contains("WRONGTYPE");
}

bool is_script_rejected(std::string_view error) {
  return cause_of(error) == Cause::script_rejected;
}

bool rejects_script_or_keys(std::string_view error) {
  return is_key_denied(error) || is_cross_slot(error) || is_script_rejected(error);
}

bool is_unknown_command(std::string_view error) {
  return cause_of(error) == Cause::unknown_command || is_unknown_in_script(error);
}

bool is_unknown_in_script(std::string_view error) {
  return cause_of(error) == Cause::unknown_in_script;
}

bool is_unspecified_denial(std::string_view error) {
  return is_denied_by_acl(error) && error.contains(" has no ACL permissions");
}

bool is_key_denied(std::string_view error) {
  if (is_unspecified_denial(error)) return true;
  return is_denied_by_acl(error) && denies_access_to(error, " key");
}

bool denies_access_to(std::string_view error, std::string_view noun) {
  // An error that names the user also has what was denied in quotes. Both can contain any word.
  return error.substr(error.rfind('\'') + 1).contains(noun);
}

std::string_view role_name(const Reply& role) {
  if (role.kind != Reply::Kind::array || role.elements.empty()) return {};
  return role.elements.front().text;
}

std::optional<Failure> check_auth_reply(const Reply& reply) {
  if (reply.kind == Reply::Kind::status) return std::nullopt;
  if (reply.kind != Reply::Kind::error) return unexpected_reply();

  Failure failure = classify_unexpected(reply);
  const bool has_code = !reply.text.starts_with("ERR ");
  if (failure.kind == Kind::failed && (has_code || is_server_state(reply.text))) return failure;
  // Protected mode rejects the connection, whatever the credentials are.
  if (has_code && failure.cause == Cause::closing) return failure;

  failure = {
      .kind = Kind::refused, .reason = server_error_text(reply.text), .cause = failure.cause};
  return rejects_credentials(reply.text) ? failure : unproven(failure);
}

std::optional<Failure> check_select_reply(const Reply& reply) {
  if (reply.kind == Reply::Kind::status) return std::nullopt;
  if (reply.kind != Reply::Kind::error) return unexpected_reply();

  const bool has_code = !reply.text.starts_with("ERR ");
  if (has_code || is_server_state(reply.text)) return classify_unexpected(reply);

  if (reply.text.contains("cluster mode")) {
    return misconfigured(server_error_text(reply.text) +
                         " (databases in a cluster require Valkey 9; remove the number from the "
                         "URL and use --prefix)");
  }

  const bool unsupported = reply.text.starts_with("ERR unknown command");
  const char* const hint = unsupported ? " (the server has no databases; it may be a Sentinel)"
                                       : " (check the database number in the URL)";
  const Failure failure = misconfigured(server_error_text(reply.text) + hint);
  const bool is_known = is_command_unavailable(reply.text) ||
                        has_any_phrase(reply.text, {"db index", "out of range"});
  return is_known ? failure : unproven(failure);
}

std::optional<Failure> check_cluster_reply(const Reply& reply) {
  if (!reply.text.contains("cluster support disabled")) return general_failure(reply);
  return misconfigured(
      "cluster mode is disabled on this server; use redis://HOST:PORT (rediss with TLS)");
}

std::optional<Failure> check_wait_permission(const Reply& reply) {
  if (reply.kind != Reply::Kind::error) return std::nullopt;
  // Ignore a replica's rejection of WAIT: its reply to the script will redirect to the master.
  if (reply.text.starts_with("ERR WAIT cannot be used with")) return std::nullopt;
  if (is_server_state(reply.text) || rejects_connection(reply.text))
    return classify_unexpected(reply);

  const Failure failure{Kind::refused,
                        server_error_text(reply.text) + " (--wait-replicas needs WAIT)"};
  return is_command_unavailable(reply.text) ? failure : unproven(failure);
}

std::optional<Failure> check_wait_reply(const Reply& reply, std::int64_t required) {
  // An error is `failed` and never `refused`, because the write has been executed.
  if (reply.kind != Reply::Kind::integer)
    return failed(server_error_text(reply.text) + kWaitSuffix);
  if (reply.integer >= required) return std::nullopt;
  return failed(fmt::format("only {} of {} replicas acknowledged the write (--wait-replicas)",
                            reply.integer, required));
}

std::optional<Failure> check_role_reply(const Reply& reply) {
  if (auto failure = general_failure(reply)) return failure;
  const std::string_view name = role_name(reply);
  if (name != "slave" && name != "replica") return std::nullopt;
  return failed("the server is still a replica");
}

Failure classify_unexpected(const Reply& reply) {
  return reply.kind == Reply::Kind::error ? classify_error(reply.text, reply.password_withheld)
                                          : unexpected_reply();
}

Failure no_reply(std::string_view reason) {
  return {Kind::no_reply, printable(reason)};
}

Failure transient(std::string_view reason) {
  return {.kind = Kind::no_reply, .reason = printable(reason), .transient = true};
}

Failure refused(std::string_view reason) {
  return {Kind::refused, printable(mask_secrets(reason))};
}

Failure unproven(Failure failure) {
  failure.is_unproven = true;
  failure.transient = true;
  return failure;
}

Failure not_redis(std::string_view detail) {
  // OpenSSL replies to a plaintext client with an alert, which starts with record type 21.
  if (detail.contains("\\x15")) {
    return misconfigured("the server requires TLS; use rediss://");
  }
  return misconfigured(
      fmt::format("the server does not speak the Redis protocol ({}); check host and port",
                  printable(detail, 100)));
}

}  // namespace redlock::redis
