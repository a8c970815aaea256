// The format of a token, the value of a lock key. Values read from a server are untrusted, because
// any client may have written them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/strong.h"
#include "base/wall_time.h"
#include "core/requests.h"

namespace redlock::store {

/// The process that acquired a lock, as recorded in its token.
struct Holder {
  /// The host name, which is escaped and truncated when a token is formatted or parsed.
  std::string host;
  std::int64_t pid = 0;
  /// When the lock was acquired, by that host's clock.
  WallTime since = {};
  /// COMMAND has ended, but the lock is retained until it expires.
  bool finished = false;
  /// The user name and the --note text; both are empty without --note, and `note` requires `user`.
  /// They are escaped and truncated when a token is formatted or parsed.
  std::string user = {};
  std::string note = {};

  friend bool operator==(const Holder&, const Holder&) = default;
};

/// Returns `host` as a token stores it: printable, and with '[' escaped, which would start a note.
std::string stored_host(std::string_view host);
/// Formats the ORIGIN part of a token: `HOST:PID:SINCE`, or `HOST [USER: NOTE]:PID:SINCE`.
std::string format_origin(const Holder& holder);
Token make_token(std::string_view run_id, core::Attempt attempt, const Holder& holder);

/// Removes the user and the note from a token.
std::string without_note(std::string token);
/// Parses the ORIGIN part of a token, as format_origin() writes it; nullopt if it is malformed.
std::optional<Holder> parse_origin(std::string_view text);
/// Parses a token written by make_token(); nullopt for any other value.
std::optional<Holder> parse_holder(std::string_view token);

/// A lock that --break has taken from a run, whose COMMAND may still be running.
struct Break {
  /// The ID of that run.
  std::string run;
  /// Who has used --break.
  Holder origin;
};

/// Formats the value of a lock key that --break holds: `break RUNID@ORIGIN`.
std::string format_break(const Break& broken);
/// Parses a value written by format_break(); nullopt for any other.
std::optional<Break> parse_break(std::string_view token);
/// The ID of the run whose COMMAND may be running while a lock key has the value `token`: that of
/// the holder, or of the run that --break has taken the lock from. nullopt if there is no such run.
std::optional<std::string> active_run(std::string_view token);

/// Whether `token` is RUNID.0, with which a release briefly reserves the lock for the next waiter.
bool is_reservation(std::string_view token);

}  // namespace redlock::store
